package tools

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// DebianRoot returns a new directory with a minimal Debian of the given suite, plus the packages, which are separated
// by commas. The first call downloads them, and caches the result.
func DebianRoot(t testing.TB, suite, packages string) string {
	t.Helper()
	mmdebstrap := Path(t, "mmdebstrap")
	name := fmt.Sprintf("%s-%.6x.tar", suite, sha256.Sum256([]byte(packages)))
	archive, err := install("debian", name, func(dir string) error {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		partial := filepath.Join(dir, "partial.tar")
		if _, err := output("", mmdebstrap, "--variant=minbase", "--include="+packages,
			"--dpkgopt=path-exclude=/usr/share/man/*", "--dpkgopt=path-exclude=/usr/share/locale/*", suite, partial); err != nil {
			return err
		}
		return os.Rename(partial, filepath.Join(dir, name))
	})
	if err != nil {
		Unable(t, "install Debian %s: %v", suite, err)
	}
	root := t.TempDir()
	if _, err := output(root, "tar", "-xf", archive); err != nil {
		t.Fatal(err)
	}
	return root
}
