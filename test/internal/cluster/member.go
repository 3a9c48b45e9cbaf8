//go:build linux

package cluster

import (
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const (
	nodeProgram      = "netsy-node"
	electorProgram   = "netsy-elector"
	compactorProgram = "netsy-compactor"
)

// Member is a node, an elector or a compactor. It keeps its settings from one start to the next, and a test may change
// them in between. A setting that is empty is left out, so that the program's default applies.
type Member struct {
	*proc.Proc // the latest process; nil before the first start

	ID      string
	Program string // netsy-node, netsy-elector or netsy-compactor
	Binary  string // the program's path; set it to run another version

	ClientAddr, PeerAddr, ElectionAddr, HealthAddr string // where it listens

	PlainAddr string // a node's plain-text client address; empty if the cluster uses [WithCA]
	DataDir   string
	Certs     identity.Files
	Storage   map[string]any // replaces that section of the cluster file, if it isn't nil

	Args    []string
	Env     map[string]string // adds to the variables that follow from the other fields, or replaces them
	Wrapper []string          // a command that executes the program, such as {"/usr/bin/nsenter", "--net=…"}
	Attr    *syscall.SysProcAttr
	Socket  *os.File // handed over as by systemd's socket activation

	c           *Cluster
	bucketProxy *bucketProxy // nil if the bucket is a directory
	up, paused  bool
}

// Node returns the node with this id. If the cluster has none, Node adds it, but doesn't start it.
func (c *Cluster) Node(id string) *Member { return c.member(id, nodeProgram) }

// Elector is [Cluster.Node] for an elector.
func (c *Cluster) Elector(id string) *Member { return c.member(id, electorProgram) }

// Compactor is [Cluster.Node] for a compactor.
func (c *Cluster) Compactor(id string) *Member { return c.member(id, compactorProgram) }

func (c *Cluster) member(id, program string) *Member {
	c.t.Helper()
	if m := c.members[id]; m != nil {
		return m
	}
	m := &Member{
		ID: id, Program: program, Binary: tools.Path(c.t, program), HealthAddr: testutil.FreeAddr(c.t),
		Env: merge(c.opts.env), c: c, bucketProxy: c.Bucket.newProxy(!c.opts.local),
	}
	switch program {
	case nodeProgram:
		m.ClientAddr, m.PeerAddr, m.ElectionAddr = testutil.FreeAddr(c.t), testutil.FreeAddr(c.t), testutil.FreeAddr(c.t)
		m.DataDir, m.Args, m.Certs = c.Path(id), slices.Clone(c.opts.nodeArgs), c.Issue(identity.RolePeer, id)
		if !c.opts.withCA {
			m.PlainAddr = testutil.FreeAddr(c.t)
		}
	case electorProgram:
		m.ElectionAddr, m.Certs = testutil.FreeAddr(c.t), c.Issue(identity.RoleElector, id)
	}
	if c.Network != nil && m.PeerAddr != "" {
		m.Env["NETSY_ADVERTISE_PEER"] = c.Network.proxy(m, m.PeerAddr)
	}
	if c.Network != nil && m.ElectionAddr != "" {
		m.Env["NETSY_ADVERTISE_ELECTION"] = c.Network.proxy(m, m.ElectionAddr)
	}
	c.members[id] = m
	return m
}

// String returns the member's id.
func (m *Member) String() string { return m.ID }

// Running reports whether the member has a process. A paused process counts.
func (m *Member) Running() bool { return m.Proc != nil && m.Proc.Running() }

// Paused reports whether the member is paused.
func (m *Member) Paused() bool { return m.paused }

// Start starts the member's process and doesn't wait for it. args follow [Member.Args], for this start only.
func (m *Member) Start(args ...string) *Member {
	m.c.t.Helper()
	if m.Running() {
		m.c.t.Fatalf("%s is running already", m.Name)
	}
	m.c.initOnce.Do(m.initCluster)
	m.Proc, m.up, m.paused = m.launch(args), true, false
	if m.c.Network != nil {
		m.c.Network.register(m.Proc, m)
	}
	return m
}

// initCluster does what netsyctl init does, if the member needs that. It passes by the bucket's faults.
func (m *Member) initCluster() {
	c := m.c
	c.t.Helper()
	if c.opts.withoutInit || c.Bucket.isDirectory() || m.isOlderVersion() {
		return
	}
	if state := bucket.Inspect(c.t.Context(), c.Bucket.Open()); state.Kind() != bucket.Empty {
		must(c.t, state.Err())
		return
	}
	master, err := keyring.ParseMaster(c.Key)
	must(c.t, err)
	must(c.t, newbucket.Init(c.t.Context(), c.Bucket.Open(), master, newbucket.Secrecy{AllowUnencrypted: true}, newbucket.Quiet{}))
}

func (m *Member) isOlderVersion() bool { return m.Binary != tools.Path(m.c.t, m.Program) }

// Run starts the member, waits for it to exit, and returns its status. Its output is in m.Out.
func (m *Member) Run(args ...string) int {
	m.c.t.Helper()
	m.Start(args...)
	m.up = false
	return m.Exit(runTimeout)
}

// StartTwin starts a second process that claims to be this node, as on a clone of its machine. The twin advertises
// the node's addresses, but has ports of its own and an empty data directory.
func (m *Member) StartTwin() *proc.Proc {
	t := m.c.t
	t.Helper()
	twin := *m
	twin.Env = merge(m.advertised(), m.Env)
	twin.ClientAddr, twin.PeerAddr = testutil.FreeAddr(t), testutil.FreeAddr(t)
	twin.ElectionAddr, twin.HealthAddr = testutil.FreeAddr(t), testutil.FreeAddr(t)
	if m.PlainAddr != "" {
		twin.PlainAddr = testutil.FreeAddr(t)
	}
	twin.DataDir = m.c.numbered(m.ID + "-twin")
	p := twin.launch(nil)
	if m.c.Network != nil {
		m.c.Network.register(p, m)
	}
	return p
}

func (m *Member) launch(extra []string) *proc.Proc {
	m.c.t.Helper()
	env := merge(m.advertised(), map[string]string{
		"NETSY_NODE_ID": m.ID, "NETSY_DATA_DIR": m.DataDir, "NETSY_BIND_HEALTH": m.HealthAddr,
		"NETSY_BIND_CLIENT": m.ClientAddr, "NETSY_BIND_PEER": m.PeerAddr, "NETSY_BIND_ELECTION": m.ElectionAddr,
	})
	if m.PlainAddr != "" {
		env["NETSY_LISTEN_CLIENT_URLS"] = "http://" + m.PlainAddr
	}
	if m.isOlderVersion() {
		env["NETSY_ALLOW_UNENCRYPTED"] = "" // it would take that for a misspelt NETSY_ENCRYPTION_KEY
	}
	command := slices.Concat(m.Wrapper, []string{m.Binary})
	if m.c.opts.withCA {
		env = merge(env, fileEnv(m.configFile(), m.Certs))
	} else {
		command = append(command, "--bucket", m.c.Bucket.urlVia(m.bucketProxy))
	}
	command = slices.Concat(command, m.Args, extra)
	if m.bucketProxy != nil {
		env = merge(env, m.bucketProxy.env)
	}
	if env = merge(env, m.Env); m.bucketProxy != nil && !m.c.opts.local {
		for _, name := range []string{"NETSY_ADVERTISE_PEER", "NETSY_ADVERTISE_ELECTION"} {
			env[name] = strings.Replace(env[name], "127.0.0.1:", "localhost:", 1)
		}
	}
	return m.c.start(m.ID, env, proc.Config{
		Binary: command[0], Args: command[1:], Attr: m.Attr, Socket: m.Socket,
	})
}

func (m *Member) advertised() map[string]string {
	return map[string]string{
		"NETSY_ADVERTISE_CLIENT": m.ClientAddr, "NETSY_ADVERTISE_PEER": m.PeerAddr, "NETSY_ADVERTISE_ELECTION": m.ElectionAddr,
	}
}

// configFile returns the cluster file, or a copy if the member has its own storage settings or proxy.
func (m *Member) configFile() string {
	m.c.t.Helper()
	if m.Storage != nil {
		return m.c.ConfigFileWith(m.Storage)
	}
	if storage, _ := m.c.config["storage"].(map[string]any); m.bucketProxy != nil && storage["endpoint"] == m.c.Bucket.proxy.url {
		return m.c.ConfigFileWith(merge(storage, map[string]any{"endpoint": m.bucketProxy.url}))
	}
	return m.c.ConfigFile()
}

// Stop sends SIGTERM and waits. Any exit status but 0 fails the test.
func (m *Member) Stop() {
	m.c.t.Helper()
	m.BeginStop()
	m.AwaitStop()
}

// AwaitStop completes a [Member.Stop] that was started with BeginStop.
func (m *Member) AwaitStop() {
	m.c.t.Helper()
	m.up, m.paused = false, false
	if status := m.Exit(proc.StopTimeout); status != 0 {
		m.c.t.Errorf("%s: exit status %d", m.Name, status)
	}
}

// Kill sends SIGKILL. It fails the test if the process has already exited.
func (m *Member) Kill() {
	m.c.t.Helper()
	m.up, m.paused = false, false
	m.Proc.Kill()
}

// Restart stops the member, starts it again, and waits until it is ready.
func (m *Member) Restart() {
	m.c.t.Helper()
	m.Stop()
	m.Start().AwaitReady()
}

// Wipe kills a node if it is running, and deletes its data directory.
func (m *Member) Wipe() {
	m.c.t.Helper()
	if m.Running() {
		m.Kill()
	}
	must(m.c.t, os.RemoveAll(m.DataDir))
	if disk, err := m.Disk(); err == nil { // an unregistered disk doesn't count as lost
		m.c.lost[disk] = true
	}
}

// Pause freezes the process, as on a machine that hangs, until [Member.Resume]. If the bucket is a directory, Pause
// avoids the moments at which the process holds that directory's lock: a frozen client can't block a real bucket.
func (m *Member) Pause() {
	m.c.t.Helper()
	for range 100 {
		m.Proc.Pause()
		if m.paused = m.c.Bucket.becomesUnlocked(); m.paused {
			return
		}
		m.Signal(syscall.SIGCONT)
	}
	m.c.t.Fatalf("%s holds the bucket's lock whenever it is paused", m.Name)
}

// Resume resumes a paused member.
func (m *Member) Resume() {
	m.c.t.Helper()
	m.Signal(syscall.SIGCONT)
	m.paused = false
}

// SetBucketFault is [Bucket.SetFault] for this member's requests alone.
func (m *Member) SetBucketFault(f Fault) {
	m.c.t.Helper()
	m.c.Bucket.needServer()
	m.bucketProxy.set(f)
}
