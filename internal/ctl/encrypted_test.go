package ctl

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/etcd/etcdimport"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/devcluster"
)

// encryptedLab is an encrypted cluster. The cluster file passed to netsyctl does not configure a key.
type encryptedLab struct {
	*pastLab
	dir                  string
	key, recovery, other string // key files; other is not in the keyring
	keyID                string
	first                string // the revision of the first write
}

func newEncryptedLab(t *testing.T) *encryptedLab {
	testutil.RealTime(t)
	l := &encryptedLab{dir: t.TempDir()}
	l.key, l.recovery, l.other = l.path("master.key"), l.path("recovery.key"), l.path("other.key")
	master := orPanic(keyring.GenerateKeyFile(l.key))
	orPanic(keyring.GenerateKeyFile(l.other))
	c := orPanic(devcluster.Start(t.Context(), devcluster.Options{Dir: l.dir, EncryptionKey: l.key}))
	t.Cleanup(func() { _ = c.Close() })
	admin := c.AdminFiles()
	t.Setenv("NETSY_TLS_CA", admin.CA)
	t.Setenv("NETSY_TLS_CERT", admin.Cert)
	t.Setenv("NETSY_TLS_KEY", admin.Key)
	l.keyID = master.ID()
	l.pastLab = &pastLab{t: t, c: c, kv: kv(t, c, 0), flags: []string{"--config", configNamed(t, "dev-cluster", l.path("objects"))}}
	ring := orPanic(keyring.Open(t.Context(), c.Store(), master))
	if _, _, err := ring.AddMaster(t.Context(), orPanic(keyring.GenerateKeyFile(l.recovery)), keyring.KindRecovery); err != nil {
		t.Fatal(err)
	}
	l.awaitKeyring(ring.Document().Seq)
	l.first = l.write("/a/key", "first")
	l.run("snapshot create", "--encryption-key", l.key)
	l.write("/a/key", "second")
	l.write("/a/more", "third")
	return l
}

// awaitKeyring waits until the node has polled and saved a version of the keyring. A rescue uses the node's copy.
func (l *encryptedLab) awaitKeyring(seq int64) {
	ctx := l.t.Context()
	eventually(l.t, ctx, "the node's keyring", func() error {
		file := orPanic(os.ReadFile(filepath.Join(l.path("node-1"), keyring.Key)))
		saved := orPanic(keyring.OpenBytes(ctx, file, nil)).Document().Seq
		if saved < seq {
			return fmt.Errorf("version %d, want %d", saved, seq)
		}
		return nil
	})
}

func (l *encryptedLab) path(name string) string { return filepath.Join(l.dir, name) }

// files returns the data files of a directory that match a pattern.
func files(dir, pattern string) []string {
	return orPanic(filepath.Glob(filepath.Join(dir, pattern, "*.netsy")))
}

// isEncrypted reports whether a bucket's only snapshot is encrypted.
func isEncrypted(dir string) bool {
	h := orPanic(datafile.DecodeHeader(orPanic(os.ReadFile(files(dir, "snapshots")[0]))))
	return h.Encrypted()
}

func TestCommandsWithAndWithoutTheKey(t *testing.T) {
	l := newEncryptedLab(t)
	const chunk = "bucket:chunks/0000000000000000001.netsy"
	onDisk := files(l.path("objects"), "snapshots")[0]
	for _, tc := range []struct {
		command string
		args    []string
		shows   string // expected output with the key
		keyless string // expected output without the key, or "-" if none is needed
	}{
		{"verify", nil, "intact: 0 errors, 0 warnings", "unknown without the key: 0 errors"},
		{"history", []string{"/a/key"}, "second", ""},
		{"get", []string{"--at", l.first, "/a/key"}, "first", ""},
		{"diff", []string{"--since", l.first}, "/a/more", ""},
		{"du", nil, "/a/", ""},
		{"undo", []string{"--prefix", "/a/", "--to-revision", l.first, "--overwrite", "--dry-run"}, "/a/key", ""},
		{"restore", []string{"--to-time", "now", "--dry-run"}, "recovery key", ""},
		{"pin add", []string{"kept"}, "kept", ""},
		{"snapshot create", nil, "created", ""},
		{"snapshot verify", []string{"--all"}, "snapshots/", ""},
		{"backup", []string{"--to", l.path("copy")}, "last revision", ""},
		{"cluster move", []string{"--prepare", "--to", l.path("next")}, "prepared", ""},
		{"export etcd", []string{"--out", l.path("etcd.db")}, "but this file is not", ""},
		{"export keys", []string{"--prefix", "/a/", "--out", l.path("a.netsy")}, "a.netsy.keyring.json", ""},
		{"datafile inspect", []string{chunk}, "intact", "unknown without the key"},
		{"datafile verify", []string{chunk, onDisk}, "intact", ""},
		{"datafile cat", []string{"--values", "text", onDisk}, "first", ""},
		{"datafile cat", []string{"--values", "text", l.path("a.netsy")}, "third", ""},
		{"datafile diff", []string{chunk, chunk}, "", ""},
		{"log", nil, "chunk", "-"},
		{"snapshot list", nil, "snapshots/", "-"},
		{"pin list", nil, "kept", "-"},
		{"cluster show", nil, "node-1", "-"},
		{"members", nil, "node-1", "-"},
		{"status", nil, "node-1", "-"},
		{"nodes", nil, "node-1", "-"},
	} {
		for _, key := range []string{"", l.other, l.path("missing.key")} {
			out, _, err := l.try(tc.command, append([]string{"--encryption-key", key}, tc.args...)...)
			if tc.keyless == "-" {
				if err != nil || !strings.Contains(out, tc.shows) {
					t.Errorf("%s with the key %q: %v\n%s", tc.command, key, err, out)
				}
				continue
			}
			if err == nil || !strings.Contains(err.Error(), l.keyID) || !strings.Contains(out, tc.keyless) {
				t.Fatalf("%s with the key %q doesn't name the right one: %v\n%s", tc.command, key, err, out)
			}
			if text := strings.ToLower(out + err.Error()); strings.Contains(text, "damage") || strings.Contains(text, "corrupt") {
				t.Errorf("%s with the key %q speaks of damage: %v\n%s", tc.command, key, err, out)
			}
			if strings.HasSuffix(tc.command, "verify") && ExitStatus(err) != exitInconclusive {
				t.Errorf("%s with the key %q has the exit status %d", tc.command, key, ExitStatus(err))
			}
		}
		l.says(l.run(tc.command, append([]string{"--encryption-key", l.key}, tc.args...)...), tc.shows)
	}

	l.write("/a/key", "")
	l.run("import keys", "--encryption-key", l.key, "--yes", l.path("a.netsy"))
	l.has(map[string]string{"/a/key": "second", "/a/more": "third"})
	l.says(mustRun(t, "history", "--dir", l.path("copy"), "--encryption-key", l.recovery, "/a/key"), "second")
	l.says(mustRun(t, "datafile", "verify", "--encryption-key", l.recovery, files(l.path("copy"), "pins/kept")[0]), "intact")
}

func TestWhatANewBucketIsEncryptedWith(t *testing.T) {
	l := newEncryptedLab(t)
	mustRun(t, "restore", "--dir", l.path("objects"), "--to-time", "now", "--encryption-key", l.key, "--into-plain", "--into-dir", l.path("plain"))
	nodes, _, _ := registry.New(l.c.Store(), "dev-cluster").NewNodeList().Refresh(t.Context())
	restore := []string{"restore", "--dir", l.path("objects"), "--to-time", "now", "--encryption-key", l.recovery}
	fromDir, fromNode := []string{"rescue", "--from-data-dir", l.path("node-1")}, []string{"rescue", "--from-node", nodes[0].PeerURLs[0]}
	both := []string{l.key, l.recovery}
	dryRun := slices.Concat(fromDir, []string{"--dry-run"})
	l.says(mustRun(t, dryRun...), "would fail", l.keyID)
	l.says(mustRun(t, append(dryRun, "--encryption-key", l.key)...), "for the source's master keys", l.keyID)
	for name, tc := range map[string]struct {
		args  []string
		opens []string // nil if the result is unencrypted
		fails string
	}{
		"restore":                {args: restore, opens: both},
		"restore, a known key":   {args: append(restore, "--into-encryption-key", l.key), opens: both},
		"restore, another key":   {args: append(restore, "--into-encryption-key", l.other), opens: []string{l.other}},
		"restore, plain":         {args: append(restore, "--into-plain")},
		"restore, contradiction": {args: append(restore, "--into-plain", "--into-encryption-key", l.key), fails: "contradicts"},
		"restore of a plain one": {args: []string{"restore", "--dir", l.path("plain"), "--to-time", "now", "--into-encryption-key", l.key}, opens: []string{l.key}},
		"rescue":                 {args: append(fromDir, "--encryption-key", l.key), opens: both},
		"rescue, no key":         {args: fromDir, fails: l.keyID},
		"rescue, a wrong key":    {args: append(fromDir, "--encryption-key", l.other), fails: l.keyID},
		"rescue, a newer key":    {args: append(fromDir, "--encryption-key", l.other), fails: "as --into-encryption-key"},
		"rescue, all keys lost":  {args: append(fromDir, "--into-encryption-key", l.other), opens: []string{l.other}},
		"rescue, plain":          {args: append(fromDir, "--into-plain")},
		"rescue a node":          {args: append(fromNode, "--encryption-key", l.key), opens: both},
		"rescue a node, no key":  {args: fromNode, fails: l.keyID},
	} {
		into := t.TempDir()
		_, err := run(t, append(tc.args, "--into-dir", into)...)
		if tc.fails != "" {
			if err == nil || !strings.Contains(err.Error(), tc.fails) || len(files(into, "*")) > 0 {
				t.Errorf("%s: %v, and it wrote %v", name, err, files(into, "*"))
			}
			continue
		}
		if err != nil || isEncrypted(into) != (tc.opens != nil) {
			t.Errorf("%s: %v, or the wrong kind of snapshot", name, err)
			continue
		}
		for _, key := range []string{l.key, l.recovery, l.other} {
			out, err := run(t, "get", "--dir", into, "--encryption-key", key, "/a/more")
			if want := tc.opens == nil || slices.Contains(tc.opens, key); (err == nil && strings.Contains(out, "third")) != want {
				t.Errorf("%s, opened with %s: %v\n%s", name, key, err, out)
			}
		}
	}
}

func TestRestoreThatWasInterruptedAfterItsKeyring(t *testing.T) {
	l := newEncryptedLab(t)
	into := l.path("restored")
	restore := []string{"--to-time", "now", "--encryption-key", l.key, "--into-dir", into}
	l.run("restore", restore...)
	if err := os.Remove(files(into, "snapshots")[0]); err != nil {
		t.Fatal(err)
	}
	l.fails("encrypted", "restore", append(restore, "--into-plain")...)
	if _, err := run(t, "import", "etcd", "--bucket", into, "--snapshot", etcdFile(t, "k")); err == nil || len(files(into, "*")) > 0 {
		t.Errorf("an import without a key into a bucket with a keyring: %v", err)
	}
	l.run("restore", restore...)
	mustRun(t, "verify", "--dir", into, "--encryption-key", l.recovery)
}

func TestImportIntoAnEncryptedBucket(t *testing.T) {
	into, key, file := t.TempDir(), filepath.Join(t.TempDir(), "key"), etcdFile(t, "k")
	orPanic(keyring.GenerateKeyFile(key))
	for _, want := range []string{"encrypted:", etcdimport.AlreadyImported} {
		if out := mustRun(t, "import", "etcd", "--bucket", into, "--encryption-key", key, "--snapshot", file); !strings.Contains(out, want) || !isEncrypted(into) {
			t.Errorf("want %q, and an encrypted snapshot:\n%s", want, out)
		}
	}
}

func TestClusterBeginsWithAnEncryptedFile(t *testing.T) {
	l := newEncryptedLab(t)
	l.run("restore", "--to-time", "now", "--encryption-key", l.key, "--into-file", l.path("file"))
	dir := t.TempDir()
	objects := filepath.Join(dir, "objects")
	err := errors.Join(os.Mkdir(objects, 0o700), os.Rename(l.path("file"), filepath.Join(objects, "bootstrap.netsy")),
		os.Rename(l.path("file.keyring.json"), filepath.Join(objects, keyring.Key)))
	if err != nil {
		t.Fatal(err)
	}
	c := orPanic(devcluster.Start(t.Context(), devcluster.Options{Dir: dir, EncryptionKey: l.key}))
	t.Cleanup(func() { _ = c.Close() })
	(&pastLab{t: t, kv: kv(t, c, 0)}).has(l.all())
	mustRun(t, "verify", "--config", c.ConfigFile())
}

func TestVerifyFindsForgeries(t *testing.T) {
	l := newEncryptedLab(t)
	if err := l.c.Close(); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "restore", "--dir", l.path("objects"), "--to-revision", l.first, "--encryption-key", l.key, "--into-plain", "--into-file", l.path("plain"))
	mustRun(t, "restore", "--dir", l.path("objects"), "--to-revision", l.first, "--encryption-key", l.key, "--into-file", l.path("foreign"))
	chunks, snapshot := files(l.path("objects"), "chunks"), files(l.path("objects"), "snapshots")[0]
	victim := chunks[len(chunks)-2]
	for name, tc := range map[string]struct{ file, replacement, kind string }{
		"a plain snapshot":     {snapshot, l.path("plain"), "damaged"},
		"another history's":    {snapshot, l.path("foreign"), "key"},
		"a chunk out of place": {victim, chunks[0], "misplaced"},
		"a missing chunk":      {victim, "", "gap"},
		"a missing keyring":    {l.path("objects/keyring.json"), "", "document"},
		"a damaged keyring":    {l.path("objects/keyring.json"), l.path("objects/members.json"), "document"},
	} {
		dir := t.TempDir()
		key := orPanic(filepath.Rel(l.path("objects"), tc.file))
		err := errors.Join(os.CopyFS(dir, os.DirFS(l.path("objects"))), os.Remove(filepath.Join(dir, key)))
		if tc.replacement != "" && err == nil {
			err = os.WriteFile(filepath.Join(dir, key), orPanic(os.ReadFile(tc.replacement)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, master := range []string{l.key, ""} {
			out, err := run(t, "verify", "--dir", dir, "--encryption-key", master)
			if ExitStatus(err) != exitFailed || !strings.Contains(out, "error: "+tc.kind+": "+key) {
				t.Errorf("%s, with the key %q: %v\n%s", name, master, err, out)
			}
		}
	}
}
