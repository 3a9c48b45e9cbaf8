package disklog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestExistingDirectoryBecomesPrivateUnlessShared(t *testing.T) {
	for _, c := range []struct {
		name       string
		mode, want fs.FileMode
		holds      string
	}{
		{"empty", 0o755, 0o700, ""},
		{"a volume", 0o777, 0o700, "lost+found"},
		{"like /var/lib", 0o755, 0o755, "dpkg"},
		{"like /tmp", 0o777 | fs.ModeSticky, 0o777, ""},
	} {
		dir := t.TempDir()
		inner := filepath.Join(dir, c.holds)
		if err := errors.Join(os.MkdirAll(inner, 0o755), os.Chmod(inner, 0o755), os.Chmod(dir, c.mode)); err != nil {
			t.Fatal(err)
		}
		s, err := Open(t.Context(), Options{Dir: dir, ClusterID: "c", NodeID: "n"})
		if err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != c.want {
			t.Errorf("%s: got %v (error: %v), want %v", c.name, info.Mode(), err, c.want)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
