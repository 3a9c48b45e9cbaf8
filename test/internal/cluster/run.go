//go:build linux

package cluster

import (
	"encoding/json"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// runTimeout bounds a one-shot command. Most take less than a second.
const runTimeout = 2 * time.Minute

// Result holds a command's output and exit status.
type Result struct {
	Stdout, Stderr string
	Status         int
}

// Ctl runs netsyctl as an admin of this cluster, and returns its standard output. The command must succeed.
func (c *Cluster) Ctl(args ...string) string {
	c.t.Helper()
	r := c.TryCtl(args...)
	if r.Status != 0 {
		c.t.Fatalf("netsyctl %s: exit status %d\n%s%s", strings.Join(args, " "), r.Status, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// CtlJSON is [Cluster.Ctl] with the output decoded into result. args must include -o json.
func (c *Cluster) CtlJSON(result any, args ...string) {
	c.t.Helper()
	out := c.Ctl(args...)
	if err := json.Unmarshal([]byte(out), result); err != nil {
		c.t.Fatalf("netsyctl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// TryCtl is [Cluster.Ctl] for a command that may fail.
func (c *Cluster) TryCtl(args ...string) Result {
	c.t.Helper()
	var stdout strings.Builder
	p := c.startCtl(&stdout, args)
	status := p.Exit(runTimeout)
	return Result{Stdout: stdout.String(), Stderr: p.Out.String(), Status: status}
}

// StartCtl starts netsyctl and doesn't wait for it, so that the test can watch or kill it.
func (c *Cluster) StartCtl(args ...string) *proc.Proc {
	c.t.Helper()
	return c.startCtl(nil, args)
}

func (c *Cluster) startCtl(stdout io.Writer, args []string) *proc.Proc {
	c.t.Helper()
	env := fileEnv(c.ConfigFile(), c.AdminCerts)
	if !c.opts.withCA {
		env = map[string]string{"NETSY_BUCKET": c.Bucket.URL()}
	}
	if c.Bucket.given == nil { // a user's credentials may be in the home directory
		env["HOME"] = c.Dir
	}
	return c.start("netsyctl", merge(env, c.CtlEnv), proc.Config{
		Binary: c.CtlBinary, Args: args, Stdout: stdout,
	})
}

// start starts a process in the cluster's directory, with a log file of its own. Empty variables are left out.
func (c *Cluster) start(name string, env map[string]string, p proc.Config) *proc.Proc {
	c.t.Helper()
	for name, value := range merge(c.Bucket.env(), map[string]string{"TMPDIR": c.Dir}, env) {
		if value != "" {
			p.Env = append(p.Env, name+"="+value)
		}
	}
	p.LogFile = c.numbered(name + ".log")
	p.Name = name + " (" + filepath.Base(p.LogFile) + ")"
	return proc.Start(c.t, p)
}

// fileEnv returns the variables that name a cluster file and a certificate.
func fileEnv(config string, certs identity.Files) map[string]string {
	return map[string]string{
		"NETSY_CONFIG": config, "NETSY_TLS_CA": certs.CA, "NETSY_TLS_CERT": certs.Cert, "NETSY_TLS_KEY": certs.Key,
	}
}
