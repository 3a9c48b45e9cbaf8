package etcdsnap

import (
	"bytes"
	"compress/gzip"
	"os"
	"strings"
	"testing"
)

func gzipped(t *testing.T, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(b)
	check(t, err)
	check(t, w.Close())
	return out.Bytes()
}

func TestGzippedSnapshot(t *testing.T) {
	plain, err := os.ReadFile(sample().write(t))
	check(t, err)
	dir := t.TempDir()
	f, err := Open(t.Context(), written(t, gzipped(t, plain)), OpenOptions{Dir: dir})
	check(t, err)
	defer f.Close()
	if _, recs, err := convertFile(t, f); err != nil || len(recs) != 5 {
		t.Errorf("%d records, %v", len(recs), err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("%v is left, %v", left, err)
	}
}

// TestOtherFormatsAreNamed checks that skipping the hash is suggested only where it would help.
func TestOtherFormatsAreNamed(t *testing.T) {
	plain, err := os.ReadFile(sample().write(t))
	check(t, err)
	packed := gzipped(t, plain)
	plain[len(plain)-1] ^= 1
	for says, content := range map[string][]byte{
		"cut off": packed[:len(packed)/2], "SHA-256": gzipped(t, plain), "twice": gzipped(t, packed),
		"unzip": []byte("PK\x03\x04"), "unzstd": []byte("\x28\xb5\x2f\xfd"), "unxz": []byte("\xfd7zXZ\x00"), "bunzip2": []byte("BZh9"),
		"--from": []byte("SQLite format 3\x00"), "tar archive": gzipped(t, append(make([]byte, 257), "ustar"...)),
		"doesn't begin like": []byte("<html>"),
	} {
		_, err := Open(t.Context(), written(t, content), OpenOptions{Dir: t.TempDir()})
		wantError(t, err, ErrCorrupt)
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "--skip-hash-check") {
			t.Errorf("%v doesn't say %q, or advises to skip the hash", err, says)
		}
	}
	_, err = Open(t.Context(), written(t, []byte("PK\x03\x04")), OpenOptions{})
	if want := "it is a zip archive: unpack it with unzip first"; err == nil || err.Error() != want {
		t.Errorf("a zipped snapshot: got %v, want only %q", err, want)
	}
	if _, err := Open(t.Context(), t.TempDir(), OpenOptions{}); err == nil || !strings.Contains(err.Error(), "is a directory") {
		t.Errorf("a directory: %v", err)
	}
}
