//go:build linux

package disklog

import (
	"debug/elf"
	"os"
	"slices"
	"strings"
	"testing"
)

// The C flag that the Makefile, the packages and the image set really makes SQLite use fdatasync.
func TestSyncsDataOnly(t *testing.T) {
	if !strings.Contains(os.Getenv("CGO_CFLAGS"), "FDATASYNC") {
		t.Skip("built without the Makefile's CGO_CFLAGS")
	}
	exe, err := elf.Open("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	defer exe.Close()
	symbols, err := exe.ImportedSymbols()
	if err != nil {
		t.Skip(err) // a static binary imports no symbols
	}
	imported := func(name string) bool {
		return slices.ContainsFunc(symbols, func(s elf.ImportedSymbol) bool { return s.Name == name })
	}
	if !imported("fdatasync") || imported("fsync") {
		t.Errorf("fdatasync is used: %v, fsync: %v", imported("fdatasync"), imported("fsync"))
	}
}
