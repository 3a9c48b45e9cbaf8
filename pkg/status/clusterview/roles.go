package clusterview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
)

// Roles describes the electors and the compactors, from their own reports.
type Roles struct {
	// Complete is false if a registered node has not reported, and so may run further roles.
	Complete   bool           `json:"complete"`
	Electors   []Holder       `json:"electors"`
	Compactors []Holder       `json:"compactors"` // those that keep running
	LastPass   *settings.Pass `json:"last_pass"`  // nil if none was reported

	PassAwaited time.Time `json:"-"` // see settings.Awaited
}

// Holder is a process that runs a role.
type Holder struct {
	Name    string `json:"name"`
	BuiltIn bool   `json:"built_in"` // it runs inside the node of that name
	Leads   bool   `json:"leads,omitempty"`
	Version string `json:"version,omitempty"` // empty if it is built in, or too old to report one

	address string
}

// Settings holds the cluster's recorded settings, and the departures from them.
type Settings struct {
	Values      map[string]settings.Value `json:"values"`
	Differences []settings.Difference     `json:"differences"`
	Leftovers   []string                  `json:"leftovers,omitempty"` // see settings.Leftovers
}

// readSettings reads the recorded settings and the processes' reports, which costs one request.
func (c *Collector) readSettings(ctx context.Context, r *Reading) error {
	doc, err := settings.Read(ctx, c.o.Store)
	if err == nil {
		r.policy = doc
	}
	return err
}

func redactRoles(v *View) {
	if r := v.Roles; r != nil && r.LastPass != nil && r.LastPass.Failures > 0 {
		r.LastPass = new(*r.LastPass)
		r.LastPass.Result = "the cause is in the compactor's log"
	}
}

// Reporting returns the reports of the processes that still belong to the cluster, and whether each
// of the registered nodes is among them. Electors of one name are numbered.
func Reporting(doc *settings.Document, nodes []registry.Node, now time.Time) (all []settings.Process, complete bool) {
	reports := 0
	for i, p := range doc.Processes {
		registered := func(n registry.Node) bool { return n.NodeID == p.Name }
		switch {
		case p.Role == presence.Node && slices.ContainsFunc(nodes, registered):
			all, reports = append(all, p), reports+1
		case p.Role != presence.Node && !settings.Gone(p, now):
			same := func(o settings.Process) bool { return o.String() == p.String() }
			if first := slices.IndexFunc(doc.Processes, same); first < i { // the reports are ordered by name
				p.Name = fmt.Sprintf("%s #%d", p.Name, i-first+1)
			}
			all = append(all, p)
		}
	}
	return all, reports == len(nodes)
}

// addRoles adds what the processes report, unless the cluster has never had one that does.
func (v *View) addRoles(doc *settings.Document, nodes []registry.Node) {
	if doc == nil || (len(doc.Processes) == 0 && len(doc.Values) == 0 && doc.LastPass == nil) {
		return
	}
	running, complete := Reporting(doc, nodes, time.Now())
	v.Processes = running
	v.Settings = &Settings{Values: doc.Values, Differences: settings.Differences(doc.Record, running)}
	if complete {
		v.Settings.Leftovers = settings.Leftovers(doc.Record, running)
	}
	r := &Roles{Complete: complete, Electors: []Holder{}, Compactors: []Holder{}, LastPass: doc.LastPass, PassAwaited: doc.Awaited.Pass}
	for _, p := range running {
		h := Holder{Name: p.Name, BuiltIn: p.Role == presence.Node, Version: p.Version, address: p.Address}
		if p.Has(presence.Compactor) && !p.Scheduled {
			r.Compactors = append(r.Compactors, h)
		}
		silent := func(n Node) bool { return h.BuiltIn && n.NodeID == p.Name && n.Error != "" }
		h.Leads = v.Elector.is(h)
		if p.Has(presence.Elector) && !slices.ContainsFunc(v.Nodes, silent) {
			r.Electors = append(r.Electors, h)
		}
	}
	v.Roles = r
}

// is reports whether the leading elector, which may be nil, is the one in h.
func (l *Leader) is(h Holder) bool {
	if l != nil && h.BuiltIn {
		return leaderlock.NodeOf(l.LeaderID) == h.Name
	}
	name, _, _ := strings.Cut(h.Name, " #")
	return l != nil && l.LeaderID == "elector-"+name && l.Address == h.address
}

// stoppedElectors returns the names of the separate electors at whose ports nothing listens. A killed
// elector's report takes minutes to expire. It begins no handshake, which the elector could log as a refusal.
func stoppedElectors(ctx context.Context, v *View) (names []string) {
	if v.Roles == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	names = make([]string, len(v.Roles.Electors))
	for i, e := range v.Roles.Electors {
		if e.address == "" {
			continue
		}
		wg.Go(func() {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", e.address)
			if err == nil {
				_ = conn.Close() // nothing was sent
			} else if errors.Is(err, syscall.ECONNREFUSED) {
				names[i] = e.Name
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// dropElectors removes the result of stoppedElectors from the view.
func (v *View) dropElectors(names []string) {
	if v.Roles == nil {
		return
	}
	v.Roles.Electors = slices.DeleteFunc(v.Roles.Electors, func(h Holder) bool {
		return !h.BuiltIn && slices.Contains(names, h.Name)
	})
	v.Settings.Differences = slices.DeleteFunc(v.Settings.Differences, func(d settings.Difference) bool {
		return d.Role == presence.Elector && slices.Contains(names, d.Name)
	})
}

// Versions describes the versions of the electors and compactors that run outside the nodes, whose own
// are in Nodes.
func (v *View) Versions() (all []string) {
	for _, p := range v.Processes {
		listed := func(h Holder) bool { return !h.BuiltIn && h.Name == p.Name }
		isLiveElector := p.Role == presence.Elector && slices.ContainsFunc(v.Roles.Electors, listed)
		if isLiveElector || p.Role == presence.Compactor {
			all = append(all, text.Printable(p.String()+": "+cmp.Or(p.Version, "version unknown, 0.10.0 or older")))
		}
	}
	return all
}

// Waiting names the electors that could take over from the leader.
func (r *Roles) Waiting() string {
	var names []string
	for _, e := range r.Electors {
		if !e.Leads && e.BuiltIn {
			names = append(names, e.Name+" (built in)")
		} else if !e.Leads {
			names = append(names, e.Name)
		}
	}
	switch {
	case len(names) > 0:
		return strings.Join(names, ", ")
	case r.Complete:
		return "none"
	}
	return "unknown"
}

// Compaction tells how the cluster's compactors run.
func (r *Roles) Compaction() string {
	var builtIn int
	var ways []string
	for _, c := range r.Compactors {
		if c.BuiltIn {
			builtIn++
		} else {
			ways = append(ways, "the service "+c.Name)
		}
	}
	if builtIn > 0 {
		ways = append(ways, "built into "+text.Plural(builtIn, "node"))
	}
	if p := r.LastPass; p != nil && p.Kind == settings.Scheduled {
		ways = append(ways, "on a schedule")
	}
	switch {
	case len(ways) > 0:
		return strings.Join(ways, ", ")
	case r.Complete:
		return "none is running or scheduled"
	}
	return "none has reported"
}

// Pass describes the last reported pass.
func (r *Roles) Pass(now time.Time) string {
	p := r.LastPass
	if p == nil {
		return "none yet"
	}
	result := text.Printable(p.Result)
	if p.Failures > 0 {
		result = "FAILED: " + result
	}
	return fmt.Sprintf("%s by %s: %s", text.Ago(now, p.At), text.Printable(p.By), result)
}
