package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// builds holds the programs of a run, and the S3 server that its targets share.
type builds struct {
	dir      string            // holds everything
	programs map[string]string // paths by name
	gateway  *gateway
	started  int    // targets so far
	profiled bool   // Netsy's nodes serve profiles
	logs     string // the directory that keeps the logs; empty: none
}

// newBuilds builds the node at once, so that a run that can't work fails before it prints anything.
func newBuilds(ctx context.Context, dir string, o options) (*builds, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	b := &builds{dir: dir, logs: o.logs, profiled: o.profiles != "", programs: map[string]string{}}
	if o.logs != "" {
		if err := os.MkdirAll(o.logs, 0o755); err != nil {
			return nil, err
		}
	}
	if o.programs != "" {
		if err := b.adopt(o.programs); err != nil {
			return nil, fmt.Errorf("-programs: %w", err)
		}
	}
	_, err = b.netsy(ctx, "netsy-node")
	return b, err
}

// adopt takes the programs in dir as built.
func (b *builds) adopt(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		path, err := filepath.Abs(filepath.Join(dir, f.Name()))
		if err := errors.Join(err, uncache(path)); err != nil {
			return err
		}
		b.programs[f.Name()] = path
	}
	return nil
}

// uncache drops a file from the page cache. A newly linked program may be cached in large folios, which are mapped
// whole, so all of it would count as resident.
func uncache(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}

// netsy builds a program of this checkout, once, and returns its path. The Makefile sets the flags of a release.
func (b *builds) netsy(ctx context.Context, program string) (string, error) {
	if path := b.programs[program]; path != "" {
		return path, nil
	}
	logf("building %s", program)
	root, err := tools.Root()
	if err != nil {
		return "", err
	}
	path := filepath.Join(b.dir, program)
	cmd := exec.CommandContext(ctx, "go", "build", "-o", path, "./cmd/"+program)
	cmd.Dir, cmd.Stderr = root, progress
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("building %s: %w", program, err)
	}
	b.programs[program] = path
	return path, uncache(path)
}

// tool returns the path of another project's program, which is built once.
func (b *builds) tool(name string) (string, error) {
	if path := b.programs[name]; path != "" {
		return path, nil
	}
	logf("building %s", name)
	path, err := tools.Find(name)
	if err != nil {
		return "", err
	}
	b.programs[name] = path
	return path, uncache(path)
}

func (b *builds) close() {
	if b.gateway != nil {
		b.gateway.proc.kill()
	}
}

// gateway is a real S3 server over a directory, shared by the targets that need one.
type gateway struct {
	proc *process
	url  string
	root string
}

const (
	gatewayAccess, gatewaySecret = "netsy-bench", "netsy-bench-secret"
	gatewayRegion                = "us-east-1"

	noMetadata = "AWS_EC2_METADATA_DISABLED=true" // so that an SDK contacts only this server
)

func (g *gateway) env() []string {
	return []string{"AWS_ACCESS_KEY_ID=" + gatewayAccess, "AWS_SECRET_ACCESS_KEY=" + gatewaySecret, "AWS_REGION=" + gatewayRegion, noMetadata}
}

// s3 returns the S3 server, which it starts on first use.
func (b *builds) s3(ctx context.Context) (*gateway, error) {
	if b.gateway != nil {
		return b.gateway, nil
	}
	bin, err := b.tool("versitygw")
	if err != nil {
		return nil, err
	}
	addrs, err := freeAddrs(1)
	if err != nil {
		return nil, err
	}
	g := &gateway{root: filepath.Join(b.dir, "s3"), url: "http://" + addrs[0]}
	if err := os.MkdirAll(g.root, 0o755); err != nil {
		return nil, err
	}
	cmd := exec.Command(bin, "--quiet", "--keep-alive", "--port", addrs[0], "--access", gatewayAccess, "--secret", gatewaySecret, "--region", gatewayRegion, "posix", g.root)
	if g.proc, err = launch(cmd, filepath.Join(b.dir, "s3.log")); err != nil {
		return nil, err
	}
	b.gateway = g
	return g, awaitListening(ctx, addrs[0])
}

// bucket makes a bucket, and returns its directory.
func (g *gateway) bucket(name string) (dir string, err error) {
	dir = filepath.Join(g.root, name)
	return dir, os.MkdirAll(dir, 0o755)
}

// Ports come from below the range that the kernel gives to outgoing connections, which could take
// one before its server listens. Each is given once.
const lowestPort, highestPort = 12000, 32000

var nextPort = lowestPort + rand.IntN((highestPort-lowestPort)/2)

// freeAddrs finds free ports on loopback, for servers that must be told theirs.
func freeAddrs(n int) (addrs []string, err error) {
	for ; len(addrs) < n; nextPort++ {
		if nextPort > highestPort {
			return nil, fmt.Errorf("no port up to %d is free", highestPort)
		}
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", nextPort)); err == nil && l.Close() == nil {
			addrs = append(addrs, l.Addr().String())
		}
	}
	return addrs, nil
}

// awaitListening waits until addr accepts connections.
func awaitListening(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		var d net.Dialer
		c, err := d.DialContext(ctx, "tcp", addr)
		if err == nil {
			return c.Close()
		}
		if ctx.Err() != nil {
			return fmt.Errorf("nobody listens on %s: %w", addr, errors.Join(err, context.Cause(ctx)))
		}
		time.Sleep(20 * time.Millisecond)
	}
}
