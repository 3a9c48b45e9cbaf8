//go:build linux

package powercut

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// A Disk is a mounted in-memory file system that records all changes.
type Disk struct {
	Dir string

	mu    sync.Mutex
	trace Trace
	image image
}

// Mount mounts a disk until the test ends. The disk continues a trace, which may be empty.
func Mount(t testing.TB, past Trace) *Disk {
	t.Helper()
	if os.Geteuid() != 0 { // root mounts without a helper
		tools.Path(t, "fusermount3")
	}
	d := &Disk{Dir: t.TempDir(), trace: slices.Clip(past), image: past.replay()}
	top, cached := &node{disk: d, inode: root, links: 1}, time.Hour
	server, err := fs.Mount(d.Dir, top, &fs.Options{
		MountOptions: fuse.MountOptions{DirectMount: true, DisableXAttrs: true, FsName: "powercut"},
		EntryTimeout: &cached, AttrTimeout: &cached,
		UID: uint32(os.Geteuid()), GID: uint32(os.Getegid()),
		OnAdd: func(ctx context.Context) { top.populate(ctx, map[inode]*node{}) },
	})
	if err != nil {
		tools.Unable(t, "mounting a FUSE file system, which needs /dev/fuse: %v", err)
	}
	t.Cleanup(func() {
		// A directory bucket has no Close, so its files may still be open.
		if syscall.Unmount(d.Dir, syscall.MNT_FORCE|syscall.MNT_DETACH) == nil {
			server.Wait()
		} else if out, err := exec.Command(tools.Path(t, "fusermount3"), "-uz", d.Dir).CombinedOutput(); err != nil {
			t.Errorf("unmounting %s: %v: %s", d.Dir, err, out)
		}
	})
	return d
}

// Trace returns the events recorded so far.
func (d *Disk) Trace() Trace {
	defer d.lock()()
	return slices.Clip(d.trace)
}

func (d *Disk) lock() (unlock func()) {
	d.mu.Lock()
	return d.mu.Unlock
}

// node answers the kernel's requests for one inode. The library keeps the tree of names, and the kernel keeps the locks.
type node struct {
	fs.Inode
	disk  *Disk
	inode inode
	links uint32
}

var _ interface {
	fs.NodeCreater
	fs.NodeFlusher
	fs.NodeFsyncer
	fs.NodeGetattrer
	fs.NodeLinker
	fs.NodeMkdirer
	fs.NodeOpener
	fs.NodeReader
	fs.NodeRenamer
	fs.NodeRmdirer
	fs.NodeSetattrer
	fs.NodeStatfser
	fs.NodeUnlinker
	fs.NodeWriter
} = (*node)(nil)

func (n *node) content() *content { return n.disk.image.of(n.inode) }

func (n *node) record(e event) {
	e.inode = n.inode
	n.content().apply(e)
	n.disk.trace = append(n.disk.trace, e)
}

func (n *node) newNode(ctx context.Context, i inode) *node {
	child, attr := &node{disk: n.disk, inode: i}, fs.StableAttr{Ino: uint64(i), Mode: syscall.S_IFREG}
	if i.isDir() {
		attr.Mode = syscall.S_IFDIR
	}
	n.NewPersistentInode(ctx, child, attr)
	return child
}

// populate registers the disk's initial directory entries with the FUSE library.
func (n *node) populate(ctx context.Context, known map[inode]*node) {
	for name, i := range n.content().entries {
		if known[i] == nil {
			known[i] = n.newNode(ctx, i)
			known[i].populate(ctx, known)
		}
		known[i].links++
		n.AddChild(name, &known[i].Inode, false)
	}
}

// unusedInode returns an even number that no earlier event has used, nor its successor.
func (n *node) unusedInode() inode { return inode(2*len(n.disk.trace) + 2) }

func (n *node) link(name string, child *node, out *fuse.EntryOut) *fs.Inode {
	n.record(event{kind: rename, names: map[string]inode{name: child.inode}})
	child.links++
	child.describe(&out.Attr)
	return &child.Inode
}

func (n *node) describe(out *fuse.Attr) {
	c := n.content()
	out.Mode, out.Nlink, out.Size = 0o600, n.links, uint64(len(c.data))
	if n.inode.isDir() {
		out.Mode = 0o700
	}
	if !c.modified.IsZero() {
		out.SetTimes(nil, &c.modified, nil)
	}
}

func (n *node) Create(ctx context.Context, name string, _, _ uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	defer n.disk.lock()()
	return n.link(name, n.newNode(ctx, n.unusedInode()), out), nil, 0, fs.OK
}

func (n *node) Mkdir(ctx context.Context, name string, _ uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	defer n.disk.lock()()
	return n.link(name, n.newNode(ctx, n.unusedInode()+1), out), fs.OK
}

func (n *node) Link(_ context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	defer n.disk.lock()()
	return n.link(name, target.(*node), out), fs.OK
}

func (n *node) Unlink(_ context.Context, name string) syscall.Errno {
	defer n.disk.lock()()
	child := n.GetChild(name).Operations().(*node)
	if len(child.content().entries) > 0 {
		return syscall.ENOTEMPTY
	}
	child.links--
	n.record(event{kind: rename, names: map[string]inode{name: none}})
	return fs.OK
}

func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno { return n.Unlink(ctx, name) }

func (n *node) Rename(_ context.Context, from string, dir fs.InodeEmbedder, to string, _ uint32) syscall.Errno {
	defer n.disk.lock()()
	moved := n.content().entries[from]
	if other := dir.(*node); other != n {
		other.record(event{kind: rename, names: map[string]inode{to: moved}})
		n.record(event{kind: rename, names: map[string]inode{from: none}})
	} else {
		n.record(event{kind: rename, names: map[string]inode{from: none, to: moved}})
	}
	return fs.OK
}

func (n *node) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	defer n.disk.lock()()
	n.describe(&out.Attr)
	return fs.OK
}

func (n *node) Setattr(_ context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	defer n.disk.lock()()
	if size, ok := in.GetSize(); ok {
		n.record(event{kind: resize, offset: int64(size)})
	}
	if modified, ok := in.GetMTime(); ok {
		n.record(event{kind: touch, time: modified})
	}
	n.describe(&out.Attr)
	return fs.OK
}

func (n *node) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_KEEP_CACHE, fs.OK
}

func (n *node) Read(_ context.Context, _ fs.FileHandle, to []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	defer n.disk.lock()()
	data := n.content().data
	return fuse.ReadResultData(to[:copy(to, data[min(int(offset), len(data)):])]), fs.OK
}

// Write records whole sectors: a sector that reaches the disk also carries the earlier writes to it.
func (n *node) Write(_ context.Context, _ fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	defer n.disk.lock()()
	c := n.content()
	c.apply(event{kind: write, offset: offset, data: data})
	from, to := offset&^(sectorSize-1), (int(offset)+len(data)+sectorSize-1)&^(sectorSize-1)
	n.record(event{kind: write, offset: from, data: bytes.Clone(c.data[from:min(to, len(c.data))])})
	return uint32(len(data)), fs.OK
}

func (n *node) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	defer n.disk.lock()()
	n.record(event{kind: fsync, path: cmp.Or(n.Path(n.Root()), ".")})
	return fs.OK
}

// Flush tells the kernel not to ask again. A test that exits with open files would otherwise wait for its own answer.
func (n *node) Flush(context.Context, fs.FileHandle) syscall.Errno { return syscall.ENOSYS }

func (n *node) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	*out = fuse.StatfsOut{Bsize: 4096, Frsize: 4096, Blocks: 1 << 24, Bfree: 1 << 24, Bavail: 1 << 24, NameLen: 255}
	return fs.OK
}
