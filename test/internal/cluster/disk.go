//go:build linux

package cluster

import (
	_ "embed"
	"os"
	"os/exec"
	"strings"
)

// A DiskFault is a way in which the disk under a node's database fails without an error.
type DiskFault string

const (
	SlowDisk   DiskFault = "SLOW_DISK"   // every sync takes 1.1 s
	FrozenDisk DiskFault = "FROZEN_DISK" // no sync returns
)

//go:embed testdata/disk.c
var diskSource string

// AllowDiskFaults prepares a node for [Member.FailDisk], from its next start on. It needs no privileges.
func (m *Member) AllowDiskFaults() {
	m.c.t.Helper()
	if m.c.diskLibrary == "" {
		m.c.diskLibrary = m.c.t.TempDir() + "/disk.so" // the cluster's directory may be mounted noexec
		cc := exec.Command("cc", "-shared", "-fPIC", "-o", m.c.diskLibrary, "-x", "c", "-")
		cc.Stdin = strings.NewReader(diskSource)
		if out, err := cc.CombinedOutput(); err != nil {
			m.c.t.Fatalf("%s: %v\n%s", cc, err, out)
		}
	}
	m.Env["LD_PRELOAD"] = m.c.diskLibrary
	for _, f := range []DiskFault{SlowDisk, FrozenDisk} {
		m.Env[string(f)] = m.c.Path(m.ID + "." + string(f))
	}
}

// FailDisk makes the node's disk fail until mend is called.
func (m *Member) FailDisk(f DiskFault) (mend func()) {
	m.c.t.Helper()
	path, ok := m.Env[string(f)]
	if !ok {
		m.c.t.Fatalf("call AllowDiskFaults before %s starts", m)
	}
	must(m.c.t, os.WriteFile(path, nil, 0o600))
	return func() { must(m.c.t, os.Remove(path)) }
}
