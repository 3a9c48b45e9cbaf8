package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// kind describes how to start a store.
type kind struct {
	name  string // in tables and in the names of directories and buckets
	what  string
	start starter
}

// A starter adds the members to a new target, and returns once they serve.
type starter func(ctx context.Context, b *builds, t *target) error

// target is a store under measurement. Each of its members is a process.
type target struct {
	name string
	dir  string   // holds everything but the bucket on an S3 server
	data *dataset // nil until it is filled

	// These have an element for each member.
	procs     []*process
	endpoints []string // host and port for clients
	dataDirs  []string // below dir
	health    []string // URL of the probes and metrics; only of Netsy and T4
	profiles  []string // URL of the pprof pages; only of Netsy, with -profiles

	tls, admin *tls.Config // admin is only for Netsy's client port
	leads      leads       // nil: there is one member
	s3         int         // the S3 server's process id; 0: it uses none
	bucket     string      // the directory of its bucket

	logs        string   // the prefix of the paths of the members' logs
	memoryLimit int64    // bytes for each member; 0: none
	cgroups     []string // directories to remove at the end

	// join starts a new member, in the place of a retired one if there is any, and waits until it votes.
	join func(context.Context) error
}

// fresh starts a target with nothing in it. The caller must call its end.
func (b *builds) fresh(ctx context.Context, k kind) (*target, error) { return b.freshIn(ctx, k, b.dir) }

func (b *builds) freshIn(ctx context.Context, k kind, parent string) (*target, error) {
	logf("starting %s", k.what)
	b.started++
	t := &target{name: k.name, dir: filepath.Join(parent, fmt.Sprintf("%s-%d", k.name, b.started))}
	if err := os.Mkdir(t.dir, 0o755); err != nil {
		return nil, err
	}
	t.logs = filepath.Join(cmp.Or(b.logs, t.dir), filepath.Base(t.dir))
	if err := k.start(ctx, b, t); err != nil {
		t.end()
		return nil, fmt.Errorf("starting %s: %w", k.name, err)
	}
	return t, nil
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i+1) }

// dataDir is the data directory that the i-th member is told to use.
func (t *target) dataDir(i int) string { return filepath.Join(t.dir, nodeName(i)) }

// add starts the next member, which serves clients at the endpoint.
func (t *target) add(endpoint string, cmd *exec.Cmd) (err error) {
	if t.memoryLimit > 0 {
		if cmd, err = t.confine(cmd); err != nil {
			return err
		}
	}
	name := nodeName(len(t.procs))
	cmd.Dir = t.dir
	p, err := launch(cmd, t.logs+"."+name+".log")
	if err != nil {
		return err
	}
	t.procs, t.endpoints, t.dataDirs = append(t.procs, p), append(t.endpoints, endpoint), append(t.dataDirs, name)
	return nil
}

// end kills the members, and removes their data.
func (t *target) end() {
	for _, p := range t.procs {
		p.kill()
	}
	err := errors.Join(os.RemoveAll(t.dir), os.RemoveAll(t.bucket), errors.Join(mapped(t.cgroups, os.Remove)...))
	if err != nil {
		logf("removing the data of %s: %v", t.name, err)
	}
}

func endAll(ts []*target) {
	for _, t := range ts {
		t.end()
	}
}

// members returns the indexes of the members that are not retired.
func (t *target) members() (is []int) {
	for i, p := range t.procs {
		if !p.retired.Load() {
			is = append(is, i)
		}
	}
	return is
}

// ended returns an error if a member's process has exited.
func (t *target) ended() error {
	for i, p := range t.procs {
		if !p.running() && !p.retired.Load() {
			return fmt.Errorf("%s of %s has exited (%v)\n%s", nodeName(i), t.name, p.cmd.ProcessState, p.lastLines())
		}
	}
	return nil
}

// within runs do with a context that ends after the timeout, or with a member's process.
func (t *target) within(ctx context.Context, timeout time.Duration, do func(context.Context) error) error {
	ctx, stop := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("not finished after %v", timeout))
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for _, p := range t.procs {
		go func() { // ends with the context
			select {
			case <-p.ended:
				if !p.retired.Load() {
					cancel(errors.New("a member has exited"))
				}
			case <-ctx.Done():
			}
		}()
	}
	if err := do(ctx); err != nil {
		return errors.Join(t.ended(), context.Cause(ctx), err)
	}
	return nil
}

// await polls until ready returns nil. It slows down, so that a long wait costs the members little.
func (t *target) await(ctx context.Context, timeout time.Duration, ready func(context.Context) error) error {
	return t.within(ctx, timeout, func(ctx context.Context) error {
		var last error
		begun := time.Now()
		for {
			err := ready(ctx)
			if err == nil {
				return nil
			}
			if ctx.Err() == nil || last == nil {
				last = err
			}
			if pause(ctx, max(20*time.Millisecond, time.Since(begun)/50)) != nil {
				return last
			}
		}
	})
}

// pause waits, unless the context ends first.
func pause(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// largest returns the memory of the member that has most.
func (t *target) largest() (most residence) {
	for _, p := range t.procs {
		if r := residenceOf(p.cmd.Process.Pid); r.RSS > most.RSS {
			most = r
		}
	}
	return most
}

// disk returns the size of the largest data directory.
func (t *target) disk() (most int64) {
	for _, dir := range t.dataDirs {
		most = max(most, sizeOf(filepath.Join(t.dir, dir)))
	}
	return most
}

// filesIn returns the files below dir. Files that vanish meanwhile are left out.
func filesIn(dir string) map[string]fs.FileInfo {
	files := map[string]fs.FileInfo{}
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			files[path] = info
		}
		return nil
	})
	return files
}

// sizeOf returns the bytes of disk that the files below dir take.
func sizeOf(dir string) (n int64) {
	for _, info := range filesIn(dir) {
		n += info.Sys().(*syscall.Stat_t).Blocks * 512
	}
	return n
}

func clientTLS(ca, cert, key string) (*tls.Config, error) {
	return transport.TLSInfo{TrustedCAFile: ca, CertFile: cert, KeyFile: key}.ClientConfig()
}

// dial makes n connections, spread over the members.
func (t *target) dial(n int) (conns []*grpc.ClientConn, err error) {
	for i := range n {
		c, err := t.connect(i % len(t.endpoints))
		if err != nil {
			closeAll(conns)
			return nil, err
		}
		conns = append(conns, c)
	}
	return conns, nil
}

func (t *target) connect(member int) (*grpc.ClientConn, error) {
	return connect(t.endpoints[member], t.tls)
}

func connect(endpoint string, c *tls.Config, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient(endpoint, append(opts, grpc.WithTransportCredentials(credentials.NewTLS(c)),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(1<<30)))...)
}

func closeAll(conns []*grpc.ClientConn) {
	for _, c := range conns {
		c.Close()
	}
}
