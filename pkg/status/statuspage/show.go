package statuspage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// maxNodes bounds the rows of the node table. Further nodes are only counted; netsyctl lists them all.
const maxNodes = 100

// page is the formatted data for the template.
type page struct {
	Title     string // the browser tab's title
	Cluster   string
	Process   string // the process that serves the page
	Taken     string // machine-readable timestamp
	TakenTime string // human-readable timestamp
	Verdict   verdictStyle
	Summary   string
	Findings  []findingRow
	Facts     []fact
	Recovery  []fact
	Elections []fact
	Usage     *usageSection // nil if no node has reported its usage
	Nodes     []nodeRow
	More      int // number of nodes that are omitted from the table
	Ages      string
	Refresh   int // refresh interval in seconds when JavaScript is disabled

	OfFollower bool // there is no cluster
}

type findingRow struct {
	Level findings.Level
	Word  string
	What  []piece
	Next  []piece

	Risk, Command string
}

// fact is a labelled value on the page, with optional detail.
type fact struct {
	Name, Value, Detail string
	Level               findings.Level
}

// nodeRow is one row of the node table.
type nodeRow struct {
	Name, Incarnation string
	Roles             []string
	Condition         string // see clusterview.Node.Condition
	Sign              string // the symbol for Condition
	Class             string // the CSS class for Condition
	State             string
	Revision, Lag     string
	Clients           string // open connections
	Median, P99       string // write latency
	Up, Version       string
	Note              string
}

// newPage returns a page that has only its heading and the diagnosis.
func (o *Options) newPage(heading string, report findings.Report, now time.Time) *page {
	p := &page{
		Cluster: heading, Process: o.Role + " " + o.Name, Refresh: 5,
		Verdict: verdictStyles[report.Verdict], Summary: report.Summary,
		Taken: now.UTC().Format(time.RFC3339), TakenTime: now.UTC().Format("15:04:05 UTC"),
	}
	if o.Status != nil {
		p.Process += ", " + o.Status()
	}
	for _, f := range report.Findings {
		p.Findings = append(p.Findings, findingRow{f.Level, levelWords[f.Level], pieces(f.What), pieces(f.Next), f.Risk, f.Command})
	}
	p.Title = fmt.Sprintf("%s %s – Netsy", p.Verdict.Sign, p.Cluster)
	return p
}

func (o *Options) nameOf(v *clusterview.View) string { return cmp.Or(o.ClusterName, v.ClusterID) }

func (o *Options) show(s *pageData) *page {
	v := s.View
	p := o.newPage(o.nameOf(v), s.Report(), s.Now)
	p.Facts = append(facts(s), encryptionFacts(s)...)
	p.Recovery = append(recoveryFacts(s), checkFacts(s)...)
	p.Elections, p.Usage, p.Ages = electionFacts(s), showUsage(s.Usage), ages(s)
	for i := range v.Nodes {
		if i == maxNodes {
			p.More = len(v.Nodes) - maxNodes
			break
		}
		p.Nodes = append(p.Nodes, row(s, &v.Nodes[i]))
	}
	return p
}

var levelWords = map[findings.Level]string{findings.Trouble: "Trouble", findings.Attention: "Attention", findings.Note: "Note"}

// verdictStyle is the label, symbol and CSS class of a verdict.
type verdictStyle struct{ Word, Sign, Class string }

var verdictStyles = map[findings.Verdict]verdictStyle{
	findings.Healthy: {"Healthy", "✓", "ok"}, findings.Degraded: {"Degraded", "!", "attention"},
	findings.Down: {"Down", "✕", "trouble"}, findings.Unknown: {"Unknown", "?", "note"},
}

// maxElections is the number of recent elections shown. That many fill two rows of the page.
const maxElections = 6

func electionFacts(s *pageData) (out []fact) {
	for _, e := range s.View.Elections[:min(len(s.View.Elections), maxElections)] {
		out = append(out, fact{Name: fmt.Sprint("Epoch ", e.Epoch), Value: e.Primary + " was elected", Detail: text.Ago(s.Now, e.At) + e.At.Format(", at 15:04:05 UTC")})
	}
	return out
}

const unknown = "unknown"

func facts(s *pageData) []fact {
	v := s.View
	all := []fact{
		primaryFact(s), electorFact(s), durabilityFact(&v.Durability), revisionFact(v), unflushedFact(s), logFact(s), snapshotFact(s),
		compactedFact(s), compactorFact(s),
	}
	if v.Quota != nil {
		all = append(all, quotaFact(v.Quota))
	}
	if u := v.Users; u != nil {
		f := fact{Name: "Users", Value: "not in force", Detail: fmt.Sprintf("%s, %s", plural(u.Users, "user"), plural(u.Roles, "role"))}
		if u.Enabled {
			f.Value = "in force"
		}
		all = append(all, f)
	}
	return all
}

func quotaFact(q *clusterview.Quota) fact {
	f := fact{Name: "Quota", Value: text.Size(q.InUse) + " in use", Detail: "of " + text.Size(q.Limit)}
	switch {
	case q.Reached:
		f.Level = findings.Trouble
	case q.Near:
		f.Level = findings.Attention
	}
	return f
}

func primaryFact(s *pageData) fact {
	v := s.View
	f := fact{Name: "Primary", Value: unknown}
	switch n := findings.NamedPrimary(v); {
	case !s.TermKnown():
		return f
	case v.Primary == nil, n != nil && findings.LostDisk(v, n):
		f.Value, f.Level = "none", findings.Trouble
	default:
		f.Value = v.Primary.NodeID
	}
	f.Detail = fmt.Sprintf("epoch %d", v.Epoch)
	for _, n := range v.Nodes {
		if n.Primary && n.State != nil {
			f.Detail += ", " + n.State.PrimaryState
		}
	}
	if s.Remembered {
		f.Detail += ", according to the elector"
	}
	return f
}

func electorFact(s *pageData) fact {
	e := s.View.Elector
	f := fact{Name: "Elector", Value: unknown}
	switch {
	case s.Leadership.IsZero():
		return f
	case e == nil:
		f.Value, f.Level = "no leader", findings.Attention
		return f
	case s.LacksElector():
		f.Value, f.Detail, f.Level = "none active", "the last was "+findings.ElectorName(e), findings.Attention
		return f
	}
	f.Value, f.Detail = findings.ElectorName(e), fmt.Sprintf("elector term %d", s.View.ElectorTerm)
	if e.BuiltIn() {
		f.Detail += ", within the node"
	}
	if r := s.View.Roles; r != nil {
		f.Detail += "; waiting: " + r.Waiting()
	}
	if silent := s.Leadership.Sub(s.Renewed); silent >= findings.Lapsed {
		f.Detail, f.Level = fmt.Sprintf("not renewed for %s", text.Age(silent)), findings.Attention
	}
	return f
}

func durabilityFact(r *clusterview.Rule) fact {
	f := fact{Name: "Durability", Value: string(r.Mode)}
	switch r.Mode {
	case registry.ModeQuorum:
		f.Detail = fmt.Sprintf("%s; an election needs %d", plural(int64(len(r.Voters)), "voter"), r.Promises)
	case registry.ModeLocal:
		f.Detail = "the last " + text.Age(lossWindow(r)) + " of writes may be on the Primary's disk alone"
	case registry.ModeObjectStorage:
		f.Detail = "each write is in the bucket before it is acknowledged"
	default:
		f.Value = unknown
	}
	return f
}

func revisionFact(v *clusterview.View) fact {
	f := fact{Name: "Revision", Value: unknown}
	var newest record.Revision
	for _, n := range v.Nodes {
		if n.State != nil {
			newest = max(newest, n.State.Committed)
		}
	}
	if newest > 0 {
		f.Value, f.Detail = text.Grouped(int64(newest)), "latest committed"
	}
	return f
}

// unflushedFact describes the acknowledged writes that are not yet in object storage.
func unflushedFact(s *pageData) fact {
	f := fact{Name: "Not in object storage yet", Value: unknown, Detail: "only the Primary knows"}
	n := s.View.Unflushed
	switch {
	case n == nil:
		return f
	case *n == 0:
		f.Value, f.Detail = "nothing", "every committed record is in the bucket"
		return f
	}
	f.Value = plural(*n, "revision")
	switch {
	case s.Oldest == nil:
		f.Detail = "as of " + text.Ago(s.Now, s.End)
	case *s.Oldest > findings.FlushedBy:
		f.Level = findings.Attention
		fallthrough
	default:
		f.Detail = "the oldest has waited " + text.Age(*s.Oldest)
	}
	return f
}

func logFact(s *pageData) fact {
	f := fact{Name: "Object log", Value: unknown}
	l := s.View.ObjectLog
	switch {
	case l == nil:
		return f
	case l.Written == nil:
		f.Value, f.Detail = "empty", "as of "+text.Ago(s.Now, s.End)
		return f
	}
	f.Value, f.Detail = "to revision "+text.Grouped(int64(l.Revision)), "written "+text.Ago(s.Now, *l.Written)
	return f
}

func snapshotFact(s *pageData) fact {
	f := fact{Name: "Last snapshot", Value: unknown}
	switch n := s.View.Snapshot; {
	case s.Snapshots.IsZero():
	case n == nil:
		f.Value, f.Detail = "none", "the whole log is read at a node's first start"
	default:
		f.Value, f.Detail = "revision "+text.Grouped(int64(n.Revision)), text.Ago(s.Now, n.Written)+", "+text.Size(n.Size)
	}
	return f
}

func compactedFact(s *pageData) fact {
	f := fact{Name: "Compacted to", Value: unknown}
	switch r := s.View.CompactionRevision; {
	case !s.TermKnown():
	case r == 0:
		f.Value, f.Detail = "nothing", "all history is available"
	default:
		f.Value, f.Detail = "revision "+text.Grouped(int64(r)), "earlier history is compacted"
	}
	return f
}

func compactorFact(s *pageData) fact {
	f := fact{Name: "Compactor", Value: unknown}
	switch c := s.View.Compactor; {
	case s.Registered.IsZero():
	case s.View.Roles != nil:
		f.Value, f.Detail = s.View.Roles.Compaction(), "last pass "+s.View.Roles.Pass(s.Now)
	case c == nil:
		f.Value, f.Detail = "none active", "it may run on a schedule"
	default:
		f.Value = c.LeaderID
	}
	return f
}

// conditionStyles maps node conditions to a symbol and CSS class. Other conditions are styled as trouble.
var conditionStyles = map[string]struct{ sign, class string }{
	"healthy": {"✓", "ok"}, "loading": {"…", "note"}, "degraded": {"!", "attention"}, "not ready": {"!", "attention"},
	"impaired": {"!", "attention"}, "not asked": {"?", "note"},
}

func row(s *pageData, n *clusterview.Node) nodeRow {
	const none = "–"
	r := nodeRow{
		Name: n.NodeID, Incarnation: short(n.Incarnation), Condition: n.Condition(), Sign: "✕", Class: "trouble", State: none, Revision: none, Lag: none,
		Clients: none, Median: none, Up: none, Version: n.Version, Note: n.Error,
	}
	if r.Version == "" {
		r.Version = none
	}
	switch {
	case n.Primary && findings.LostDisk(s.View, n):
		r.Roles = append(r.Roles, "former Primary")
	case n.Primary:
		r.Roles = append(r.Roles, "Primary")
	}
	if n.Voter {
		r.Roles = append(r.Roles, "voter")
	}
	if findings.LostDisk(s.View, n) {
		r.Note = "its earlier data directory"
	}
	if l, ok := conditionStyles[r.Condition]; ok {
		r.Sign, r.Class = l.sign, l.class
	}
	if st := n.State; st != nil {
		r.State, r.Revision, r.Lag, r.Note = st.PrimaryState, text.Grouped(int64(st.Revision)), text.Grouped(st.Lag), st.Note()
		if c := st.Clients; c != nil {
			r.Clients = text.Grouped(c.Connections)
			if c.Writes > 0 {
				r.Median, r.P99 = text.Latency(c.WriteMedian), text.Latency(c.WriteP99)
			}
		}
		if st.Leaving {
			r.State += ", leaving"
		}
		if !st.Started.IsZero() {
			r.Up = text.Age(s.Now.Sub(st.Started))
		}
	}
	return r
}

// ages returns a sentence with the age of each part of the data.
func ages(s *pageData) string {
	seen := []struct {
		what string
		at   time.Time
	}{{"nodes were asked", s.Asked}, {"cluster.json was read", s.Leadership}, {"registrations", s.Registered}, {"the object log", s.End}, {"snapshots", s.Snapshots},
		{"pins", s.Reach}}
	var out []string
	for _, x := range seen {
		out = append(out, x.what+" "+text.Ago(s.Now, x.at))
	}
	out[0] = "Nodes" + strings.TrimPrefix(out[0], "nodes")
	return strings.Join(slices.Clip(out), ", ") + "."
}

// lossWindow returns the loss window in local mode, and 0 in other modes.
func lossWindow(r *clusterview.Rule) time.Duration {
	if r.Local == nil {
		return 0
	}
	return time.Duration(r.Local.Window * float64(time.Second))
}
