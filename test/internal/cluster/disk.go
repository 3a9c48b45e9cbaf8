//go:build linux

package cluster

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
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

// FailDisk makes the node's disk fail until repair is called.
func (m *Member) FailDisk(f DiskFault) (repair func()) {
	m.c.t.Helper()
	path, ok := m.Env[string(f)]
	if !ok {
		m.c.t.Fatalf("call AllowDiskFaults before %s starts", m)
	}
	must(m.c.t, os.WriteFile(path, nil, 0o600))
	return func() { must(m.c.t, os.Remove(path)) }
}

// MountDisk moves the node's data directory to an empty file system of size bytes. It needs the privilege to mount.
func (m *Member) MountDisk(size int) error {
	m.c.t.Helper()
	dir := m.c.Path(m.ID + "-disk")
	must(m.c.t, os.MkdirAll(dir, 0o755))
	if err := unix.Mount("netsy-test", dir, "tmpfs", 0, fmt.Sprintf("size=%d", size)); err != nil {
		return fmt.Errorf("mount a disk for %s: %w", m, err)
	}
	m.c.t.Cleanup(func() { must(m.c.t, unix.Unmount(dir, unix.MNT_DETACH)) })
	m.DataDir = filepath.Join(dir, "data")
	return nil
}

// FillDisk takes all free space on the disk of [Member.MountDisk], until free is called.
func (m *Member) FillDisk() (free func() error, err error) {
	f, err := os.Create(m.c.Path(m.ID + "-disk/ballast"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for block := make([]byte, 1<<20); len(block) > 0; {
		if _, err := f.Write(block); errors.Is(err, unix.ENOSPC) {
			block = block[:len(block)/2]
		} else if err != nil {
			return nil, err
		}
	}
	return func() error { return os.Remove(f.Name()) }, nil
}
