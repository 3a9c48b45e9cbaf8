//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/netsy-io/netsy/test/internal/proc"
)

// Await polls cond until it returns nil. After [proc.EventTimeout] it fails the test, with cond's last error.
func (c *Cluster) Await(what string, cond func(context.Context) error) {
	c.t.Helper()
	proc.Until(c.t, c.t.Context(), what, cond)
}

// AwaitState waits until cluster.json satisfies cond.
func (c *Cluster) AwaitState(what string, cond func(State) bool) (s State) {
	c.t.Helper()
	c.Await(what, func(context.Context) (err error) {
		if s, err = c.State(); err == nil && !cond(s) {
			err = fmt.Errorf("cluster.json says %+v", s)
		}
		return err
	})
	return s
}

// AwaitPrimary waits until cluster.json names a Primary, and that node reports that it is active in the same epoch.
func (c *Cluster) AwaitPrimary() *Member {
	c.t.Helper()
	return c.AwaitNewPrimary(nil)
}

// AwaitNewPrimary is [Cluster.AwaitPrimary] for any node but old.
func (c *Cluster) AwaitNewPrimary(old *Member) (primary *Member) {
	c.t.Helper()
	c.Await("a node is the active Primary", func(ctx context.Context) error {
		s, err := c.State()
		if err != nil {
			return err
		}
		if primary = c.members[s.Primary.NodeID]; primary == nil || primary == old || primary.paused {
			return fmt.Errorf("cluster.json names %q", s.Primary.NodeID)
		}
		h, err := proc.AskHealth(ctx, primary.HealthAddr, "/readyz")
		if err == nil && !(isActive(h) && h.Epoch == s.Epoch) {
			err = fmt.Errorf("%s says %+v", primary, h)
		}
		return err
	})
	return primary
}

// AwaitReady waits until all members that are [Up] are ready and one of them is the active Primary, which it returns.
// It asks only the members, and not the bucket.
func (c *Cluster) AwaitReady() (primary *Member) {
	c.t.Helper()
	c.Await("all members are ready", func(ctx context.Context) error {
		primary = nil
		for _, m := range Up(c.Members()) {
			if !m.Running() {
				c.t.Fatalf("%s ended by itself: %v", m.Name, m.State())
			}
			h, err := proc.AskHealth(ctx, m.HealthAddr, m.readyPath())
			if err != nil {
				return fmt.Errorf("%s: %w", m, err)
			}
			if !isOK(h) {
				return fmt.Errorf("%s says %+v", m, h)
			}
			if h.Active() {
				primary = m
			}
		}
		if primary == nil {
			return errors.New("no node is the active Primary")
		}
		return nil
	})
	return primary
}

// AwaitVoters waits until writes commit by quorum, and the voters are exactly the cluster's nodes with their present
// disks.
func (c *Cluster) AwaitVoters() {
	c.t.Helper()
	c.Await("all nodes are voters", func(ctx context.Context) error {
		s, err := c.State()
		if err != nil {
			return err
		}
		if s.Durability.Mode != "quorum" || len(s.Durability.Voters) != len(c.Nodes()) {
			return fmt.Errorf("durability is %+v", s.Durability)
		}
		for _, m := range c.Nodes() {
			disk, err := m.Disk()
			if err != nil {
				return err
			}
			if !slices.Contains(s.Durability.Voters, disk) {
				return fmt.Errorf("%+v is no voter: %+v", disk, s.Durability)
			}
		}
		// Just after an election, cluster.json still has the rule of the previous Primary.
		if p := c.members[s.Primary.NodeID]; p != nil && !p.paused {
			if h, err := proc.AskHealth(ctx, p.HealthAddr, "/readyz"); err == nil && h.Term.Durability != "quorum" {
				return fmt.Errorf("%s doesn't commit by quorum yet: %+v", p, h)
			}
		}
		return nil
	})
}

// AwaitLeader waits until exactly one of the running electors reports that it leads, and returns it.
func (c *Cluster) AwaitLeader() (leader *Member) {
	c.t.Helper()
	c.Await("one elector leads", func(ctx context.Context) error {
		var leaders []*Member
		for _, m := range c.Electors() {
			if !m.Running() || m.paused {
				continue
			}
			h, err := proc.AskHealth(ctx, m.HealthAddr, "/healthz")
			if err != nil {
				return err
			}
			if h.IsLeader {
				leaders = append(leaders, m)
			}
		}
		if len(leaders) != 1 {
			return fmt.Errorf("the leaders are %v", leaders)
		}
		leader = leaders[0]
		return nil
	})
	return leader
}

// AwaitReady waits until a node can serve clients, or until an elector or a compactor is healthy.
func (m *Member) AwaitReady() proc.Health {
	m.c.t.Helper()
	return m.AwaitHealth(m.readyPath(), "is ready", isOK)
}

// AwaitActive waits until the node is the active Primary.
func (m *Member) AwaitActive() proc.Health {
	m.c.t.Helper()
	return m.AwaitHealth("/readyz", "is the active Primary", isActive)
}

// AwaitHealth waits until path, /readyz or /healthz, satisfies cond. It fails at once if the process ends.
func (m *Member) AwaitHealth(path, what string, cond func(proc.Health) bool) proc.Health {
	m.c.t.Helper()
	return m.Proc.AwaitHealth(m.c.t.Context(), m.HealthAddr, path, what, cond)
}

// AwaitOutput waits until the member's present process has logged text.
func (m *Member) AwaitOutput(text string) {
	m.c.t.Helper()
	m.Proc.AwaitOutput(m.c.t.Context(), text)
}

// Page returns a page of the member's health port, such as /metrics. It waits until the page has status 200.
func (m *Member) Page(path string) (text string) {
	m.c.t.Helper()
	m.c.Await(m.ID+" serves "+path, func(ctx context.Context) error {
		status, body, err := proc.Page(ctx, m.HealthAddr, path)
		if text = string(body); err == nil && status != http.StatusOK {
			err = fmt.Errorf("status %d: %s", status, body)
		}
		return err
	})
	return text
}

// readyPath returns the endpoint that reports whether the member is working. A standby elector counts as working.
func (m *Member) readyPath() string {
	if m.Program == nodeProgram {
		return "/readyz"
	}
	return "/healthz"
}

func isOK(h proc.Health) bool     { return h.Status == http.StatusOK }
func isActive(h proc.Health) bool { return isOK(h) && h.Active() }
