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
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// builds is the programs that the targets are, and what they share.
type builds struct {
	dir  string // of everything
	self string

	gateway *gateway
	tools   map[string]string // paths by name
	sources []string          // directories of Netsy's sources, whose binaries are in bin-1, bin-2 …
	started int               // how many targets have been

	profiled bool // Netsy's nodes serve profiles
}

func newBuilds(o options) (*builds, error) {
	b := &builds{dir: o.dir, self: filepath.Join(o.dir, "bench"), profiled: o.profiles != "", tools: map[string]string{}}
	program, err := os.ReadFile("/proc/self/exe") // a copy, as the pages of one that runs stay in the cache
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.MkdirAll(o.dir, 0o755), os.WriteFile(b.self, program, 0o755)); err != nil {
		return nil, err
	}
	return b, uncache(b.self)
}

// uncache drops a program from the page cache, as it is after a boot. What a linker has just written may lie there
// in pieces of megabytes, which are mapped whole: all of the program would count as resident, used or not.
func uncache(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}

// here is where Netsy's source is.
const here = "../.."

// releaseProfile guided the compiler for some older commits, which -beside can name. They are built as they were released.
const releaseProfile = "cmd/release.pgo"

// netsy builds a program of Netsy's source, if what there is isn't up to date, and returns its path.
func (b *builds) netsy(ctx context.Context, source, program string) (string, error) {
	i := slices.Index(b.sources, source)
	if i < 0 {
		i, b.sources = len(b.sources), append(b.sources, source)
	}
	path := filepath.Join(b.dir, fmt.Sprintf("bin-%d", i+1), filepath.Base(program))
	if b.tools[path] != "" {
		return path, nil
	}
	say("building %s in %s", program, source)
	args := []string{"build", "-trimpath", "-tags", "disable_grpc_modules", "-o", path} // as released
	if _, err := os.Stat(filepath.Join(source, releaseProfile)); err == nil {
		args = append(args, "-pgo", releaseProfile)
	}
	if b.profiled {
		overlay, err := b.withProfiles(source)
		if err != nil {
			return "", err
		}
		args = append(args, "-overlay", overlay)
	}
	cmd := exec.CommandContext(ctx, "go", append(args, "./"+program)...)
	cmd.Dir, cmd.Stderr = source, os.Stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("building %s: %w", program, err)
	}
	b.tools[path] = path
	return path, uncache(path)
}

// tool returns the path of another project's program, which is built once.
func (b *builds) tool(name string) (string, error) {
	if path := b.tools[name]; path != "" {
		return path, nil
	}
	say("building %s", name)
	path, err := tools.Find(name)
	if err != nil {
		return "", err
	}
	b.tools[name] = path
	return path, uncache(path)
}

func (b *builds) close() {
	if b.gateway != nil {
		b.gateway.stop()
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
)

func (g *gateway) env() []string {
	return []string{"AWS_ACCESS_KEY_ID=" + gatewayAccess, "AWS_SECRET_ACCESS_KEY=" + gatewaySecret, "AWS_REGION=" + gatewayRegion}
}

// s3 is the S3 server, started when it is first needed.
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
	cmd.Stderr = progress
	if g.proc, err = launch(cmd, interrupt{cmd}); err != nil {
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

func (g *gateway) stop() {
	g.proc.cmd.Process.Kill()
	<-g.proc.ended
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

// awaitListening waits until somebody listens: a server of others says nothing.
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
