package setupcmd_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
)

func TestUnusedDataDir(t *testing.T) {
	expect := func(what, dir string, want bool) {
		t.Helper()
		if _, err := ctltest.Run(t, "data-dir", "unused", dir); (err == nil) != want {
			t.Errorf("%s: got the error %v, want unused to be %t", what, err, want)
		}
	}
	dir := t.TempDir()
	open := func() *mvcc.Store {
		s, err := mvcc.Open(t.Context(), mvcc.Options{Dir: dir, ClusterID: "c", NodeID: "n"})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	expect("a wrong path", filepath.Join(dir, "missing"), false)
	expect("an empty directory", dir, true)
	s := open()
	expect("a running node", dir, false)
	s.Close()
	expect("a failed first start", dir, true)
	s = open()
	if _, err := s.Promise(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	s.Close()
	expect("a voter", dir, false)

	for _, name := range []string{"netsy.db", "netsy.db.aside-1", disklog.SetAsideDir} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, name), []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		expect(name, dir, false)
	}
}
