//go:build linux

package partial

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const (
	groupSize     = 3
	diskSize      = 512 << 20
	checkInterval = 250 * time.Millisecond
	restartDelay  = 5 * time.Second  // as in the systemd unit
	stopInterval  = 30 * time.Second // how long a node runs again after failing to release its disk
	exitConfig    = 78               // the one status after which systemd doesn't restart a node
)

// group is a scaling group, together with the service managers of its machines. It deletes a disk only when /keepz fails,
// or when the node has exited with status 0. It acts only while the test calls runUntil.
type group struct {
	*cluster.Cluster
	t        *testing.T
	machines []*machine // all that were ever launched
}

type machine struct {
	*cluster.Member
	endpoint *endpoint // nil once the machine is out of service
	passed   bool      // /keepz has succeeded once, which ends a new machine's grace period
	faulty   bool
	deleted  bool
	fate     string // for the report

	started, signalled, exited time.Time // of its latest process
}

func startGroup(t *testing.T) *group {
	g := &group{t: t, Cluster: cluster.New(t, cluster.Named("netsy"), cluster.Proxies())}
	for range groupSize {
		g.launch(newEndpoint(t))
	}
	g.awaitVoters()
	return g
}

func (g *group) logf(format string, args ...any) {
	g.t.Helper()
	g.t.Log(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func (g *group) inService() []*machine {
	return slices.DeleteFunc(slices.Clone(g.machines), func(m *machine) bool { return m.endpoint == nil })
}

// find returns the machine in service that runs a node, or nil.
func (g *group) find(node *cluster.Member) *machine {
	for _, m := range g.inService() {
		if m.Member == node {
			return m
		}
	}
	return nil
}

func (g *group) urls() (urls []string) {
	for _, m := range g.inService() {
		urls = append(urls, "http://"+m.endpoint.addr)
	}
	return urls
}

// launch starts a machine with a new name, new addresses and an empty disk.
func (g *group) launch(e *endpoint) {
	m := &machine{Member: g.Node(fmt.Sprintf("vm-%02d", len(g.machines)+1)), endpoint: e}
	if err := m.MountDisk(diskSize); err != nil {
		tools.Unable(g.t, "%v", err)
	}
	m.AllowDiskFaults()
	g.machines = append(g.machines, m)
	g.start(m)
	e.forwardTo(m.PlainAddr)
}

func (g *group) start(m *machine) {
	g.logf("%s starts", m)
	m.Start()
	m.started, m.signalled, m.exited = time.Now(), time.Time{}, time.Time{}
}

func (g *group) stop(m *machine) {
	g.logf("%s gets SIGTERM", m)
	m.BeginStop()
	m.signalled = time.Now()
}

// retire asks a node to stop, as in a rolling replacement, and launches its successor without waiting.
func (g *group) retire(m *machine) {
	g.stop(m)
	g.launchSuccessor(m)
}

func (g *group) launchSuccessor(m *machine) {
	if e := m.endpoint; e != nil {
		m.endpoint = nil
		g.launch(e)
	}
}

// remove switches a machine off, and deletes its disk.
func (g *group) remove(m *machine, why string) {
	m.deleted, m.fate = true, "deleted: "+why
	g.logf("%s %s", m, m.fate)
	g.Network.Unplug(m.Member)
	m.Wipe()
	g.Remove(m.Member)
	g.launchSuccessor(m)
}

// replaceAll deletes all machines, and then launches new ones, which have only the bucket.
func (g *group) replaceAll() {
	var endpoints []*endpoint
	for _, m := range g.inService() {
		endpoints, m.endpoint = append(endpoints, m.endpoint), nil
		g.stop(m)
		g.runUntil(m.ID+" releases its disk", func() bool { return m.deleted })
	}
	for _, m := range g.machines {
		if !m.deleted { // a faulty machine that was kept, and must not supply what the bucket lacks
			m.Wipe()
			m.deleted = true
		}
	}
	for _, e := range endpoints {
		g.launch(e)
	}
	g.awaitVoters()
}

// supervise takes the next step for one machine.
func (g *group) supervise(m *machine) {
	switch stopping := !m.signalled.IsZero(); {
	case m.deleted:
	case !m.exited.IsZero():
		if time.Since(m.exited) > restartDelay {
			g.start(m)
		}
	case !m.Running():
		g.obeyExitStatus(m)
	case stopping && time.Since(m.signalled) > proc.StopTimeout:
		m.Kill()
	case !stopping && m.endpoint == nil && time.Since(m.started) > stopInterval:
		g.stop(m)
	default:
		g.obeyKeepz(m)
	}
}

func (g *group) obeyExitStatus(m *machine) {
	status := m.State().ExitCode()
	if status == 0 && !m.signalled.IsZero() {
		g.remove(m, "exit status 0")
		return
	}
	if status == 0 || status == exitConfig || !m.faulty {
		g.t.Fatalf("%s has exited: %v", m.Name, m.State())
	}
	m.exited, m.fate = time.Now(), fmt.Sprint("kept: ", m.State())
	g.logf("%s %s", m, m.fate)
}

// obeyKeepz deletes the machine at the first 503, without a graceful stop that could make up for a wrong answer.
func (g *group) obeyKeepz(m *machine) {
	status, body, _ := proc.Page(g.t.Context(), m.HealthAddr, "/keepz") // a process that starts or exits doesn't answer
	m.passed = m.passed || status == http.StatusOK
	if !m.passed || status != http.StatusServiceUnavailable {
		return
	}
	g.logf("/keepz of %s: %s", m, bytes.TrimSpace(body))
	if !m.faulty {
		g.t.Fatalf("%s has no fault, and asks to be replaced", m)
	}
	g.remove(m, "/keepz")
}

// runUntil supervises the machines until done returns true.
func (g *group) runUntil(what string, done func() bool) {
	g.t.Helper()
	ctx, cancel := proc.WithTimeout(g.t.Context(), proc.EventTimeout)
	defer cancel()
	for !done() {
		if proc.Rest(ctx, checkInterval); ctx.Err() != nil {
			s, err := g.State()
			g.t.Fatalf("waited %v until %s; cluster.json: %+v, %v", proc.EventTimeout, what, s, err)
		}
		for _, m := range g.machines {
			g.supervise(m)
		}
	}
}

func (g *group) runFor(d time.Duration) {
	began := time.Now()
	g.runUntil("the time is over", func() bool { return time.Since(began) >= d })
}

func (g *group) awaitVoters() {
	g.t.Helper()
	g.runUntil("the machines in service pass /keepz and are voters", func() bool {
		s, err := g.State()
		return err == nil && s.Durability.Mode == "quorum" &&
			!slices.ContainsFunc(g.inService(), func(m *machine) bool { return !m.passed || !s.IsVoter(m.Member) })
	})
}
