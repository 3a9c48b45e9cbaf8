package encryptioncmd_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/ctl/internal/encryptioncmd"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

func TestKeysCommands(t *testing.T) {
	dir, second, keys := t.TempDir(), t.TempDir(), t.TempDir()
	first, recovery := filepath.Join(keys, "first"), filepath.Join(keys, "recovery")
	line := func(key, command string, args ...string) []string {
		words := []string{"encryption", command, "--bucket", dir}
		if key != "" {
			words = append(words, "--encryption-key", key)
		}
		return append(words, args...)
	}
	says := func(args []string, status int, words string) {
		t.Helper()
		out, err := ctltest.Run(t, args...)
		if err != nil {
			out += err.Error()
		}
		if ctl.ExitStatus(err) != status || !strings.Contains(out, words) {
			t.Fatalf("%q: status %d, want %d and %q:\n%s", args, ctl.ExitStatus(err), status, words, out)
		}
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	says([]string{"encryption", "generate", first}, ctltest.ExitDone, "wrote key file")
	says([]string{"encryption", "generate", first}, ctltest.ExitFailed, "exists")
	says(line("", "list"), ctltest.ExitDone, "encryption: off")
	says(line(first, "rotate"), ctltest.ExitFailed, "not encrypted")

	st, err := open.Open(t.Context(), open.Config{Provider: open.ProviderFile, Bucket: dir})
	check(err)
	master, err := keyring.ParseMaster(first)
	check(err)
	ring, err := keyring.Create(t.Context(), st, master)
	check(err)
	key, err := ring.WriteKey(t.Context())
	check(err)
	masterID, dataID := ring.MasterID(), key.ID().String()
	says(line("", "list"), ctltest.ExitDone, "encryption add --bucket "+dir+" --recovery")
	says(line("", "add", "--recovery", recovery), ctltest.ExitFailed, "key file "+masterID)
	says(line(first, "add", recovery), ctltest.ExitFailed, "encryption generate")
	says(line(first, "add", strings.Repeat("ab", 32)), ctltest.ExitInconclusive, "holds a key")
	says(line(first, "retire", masterID), ctltest.ExitFailed, "last master key")
	says(line(first, "add", "--recovery", recovery), ctltest.ExitDone, "added recovery key")
	says(line(first, "add", "--recovery", recovery), ctltest.ExitDone, "already")
	says(line(first, "retire", "nonsense"), ctltest.ExitInconclusive, "16 hex digits")
	says(line(first, "retire", "0123456789abcdef"), ctltest.ExitFailed, "has no key")
	says(line(recovery, "retire", strings.ToUpper(masterID)), ctltest.ExitDone, "encryption rotate")
	says(line(first, "list"), ctltest.ExitFailed, "does not open")
	says(line(recovery, "retire", dataID), ctltest.ExitFailed, "encrypts new files")

	var rotated encryptioncmd.KeysOutput
	check(ctltest.RunJSON(t, &rotated, line(recovery, "rotate", "-o", "json")...))
	if active := rotated.Status.Key(keyring.KeyActive); active.ID.String() != rotated.Key || rotated.Key == dataID || active.Exposed {
		t.Fatalf("after the rotation, the keyring is %+v, want the new key active and not exposed", rotated.Status)
	}

	history := buckettest.New(t)
	history.Seal(1)
	chunk, err := datafile.EncryptChunk(key, datafile.Header{Epoch: 1}, history.At(0, 1))
	check(err)
	copied, err := open.Open(t.Context(), open.Config{Provider: open.ProviderFile, Bucket: second})
	check(err)
	for words, holder := range map[string]objectstore.Store{"chunks of the log": st, "the second bucket": copied} {
		_, err = holder.Put(t.Context(), objectlog.ChunkKey(1), chunk, objectstore.IfAbsent())
		check(err)
		says(line(recovery, "retire", "--backup-bucket", second, dataID), ctltest.ExitFailed, words)
		check(holder.Delete(t.Context(), objectlog.ChunkKey(1), objectstore.Always()))
	}
	says(line(recovery, "retire", "--backup-bucket", filepath.Join(second, "none"), dataID), ctltest.ExitFailed, "can't be read")
	says(line(recovery, "retire", "--backup-bucket", second, dataID), ctltest.ExitDone, "retired data key")
}
