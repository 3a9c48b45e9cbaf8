package statuspage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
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
