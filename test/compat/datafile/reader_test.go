package datafile

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const root = "../../.."

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// python returns the output of testdata/reader.py for a file.
func python(t *testing.T, file, secret []byte) (string, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.netsy")
	check(t, os.WriteFile(path, file, 0o600))
	interpreter := tools.Path(t, "python3@datafile")
	out, err := exec.CommandContext(t.Context(), interpreter, "testdata/reader.py", path, hex.EncodeToString(secret)).CombinedOutput()
	return string(out), err
}

func line(r *record.Record) string {
	return fmt.Sprintf("%d.%d %x=%x\n", r.Revision, r.Sub, r.Key, r.Value)
}

// vector returns a named test vector from docs/internals/data-files.md.
func vector(t *testing.T, name string) []byte {
	t.Helper()
	page, err := os.ReadFile(root + "/docs/internals/data-files.md")
	check(t, err)
	m := regexp.MustCompile(`(?m)^` + name + `((?: +[0-9a-f]+\n)+)`).FindSubmatch(page)
	if m == nil {
		t.Fatalf("the page has no vector %q", name)
	}
	b, err := hex.DecodeString(strings.Join(strings.Fields(string(m[1])), ""))
	check(t, err)
	return b
}

func TestVectors(t *testing.T) {
	secret := vector(t, "data key")
	want := line(&record.Record{Revision: 1, Key: []byte("_netsy/epoch")})
	if got, err := python(t, vector(t, "file"), secret); err != nil || got != want {
		t.Errorf("the file on the page: %q, %v", got, err)
	}
	for _, name := range []string{"snapshot-encrypted", "snapshot"} {
		file, err := os.ReadFile(root + "/pkg/datafile/testdata/" + name + ".netsy")
		check(t, err)
		if got, err := python(t, file, secret); err != nil || strings.Count(got, "\n") != 6 {
			t.Errorf("%s: %.200q, %v", name, got, err)
		}
	}
}

func TestFreshFiles(t *testing.T) {
	var secret [datafile.KeySize]byte
	rand.Read(secret[:])
	key := datafile.NewKey(secret)

	var plain bytes.Buffer
	var want strings.Builder
	recs := make([]record.Record, 50)
	w := datafile.NewWriter(&plain, datafile.Header{Kind: datafile.Snapshot, RecordsCount: int64(len(recs)), Epoch: 1})
	for i := range recs {
		recs[i] = record.Record{Revision: record.Revision(i + 1), Epoch: 1, Key: fmt.Append(nil, "key ", i), Value: make([]byte, 4000), Version: 1}
		rand.Read(recs[i].Value)
		check(t, w.Write(&recs[i]))
		want.WriteString(line(&recs[i]))
	}
	footer, err := w.Close()
	check(t, err)
	e, err := datafile.Encrypt(key, bytes.NewReader(plain.Bytes()), int64(plain.Len()), footer.First, footer.Last)
	check(t, err)
	snapshot, err := io.ReadAll(io.NewSectionReader(e, 0, e.Size()))
	check(t, err)
	chunk, err := datafile.EncryptChunk(key, datafile.Header{Epoch: 1, LeaderID: "node-1"}, recs)
	check(t, err)

	for name, file := range map[string][]byte{"snapshot": snapshot, "chunk": chunk} {
		if got, err := python(t, file, secret[:]); err != nil || got != want.String() || len(file) < 3<<16 {
			t.Errorf("a %s of %d bytes: %.200q, %v", name, len(file), got, err)
		}
	}
	chunk[len(chunk)/2] ^= 1
	if got, err := python(t, chunk, secret[:]); err == nil || got != "authentication failed\n" {
		t.Errorf("a chunk with a flipped bit: %.200q, %v", got, err)
	}
}
