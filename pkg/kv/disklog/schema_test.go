package disklog

import (
	"errors"
	"testing"
)

func TestForeignAndNewerFilesAreRefused(t *testing.T) {
	dir := t.TempDir()
	s := openDir(t, dir)
	s.tamper(t, "PRAGMA user_version = 99")
	s.Close()
	if _, err := Open(t.Context(), options(dir)); !errors.Is(err, ErrNewerSchema) {
		t.Fatal(err)
	}
	dir = t.TempDir()
	s = openDir(t, dir)
	s.tamper(t, "PRAGMA application_id = 1")
	s.Close()
	if _, err := Open(t.Context(), options(dir)); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
}
