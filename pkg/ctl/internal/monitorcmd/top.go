package monitorcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/traffic"
)

// Top declares netsyctl top.
func Top() *command.Spec {
	return &command.Spec{
		Name:  "top",
		Usage: "show live write rates by prefix, client and key",
		Description: `Each node counts its clients' writes for one --interval, and top shows the totals. Requires admin access.
Kubernetes keys are grouped by kind. Clients are identified by user name, or else by certificate.
A Kubernetes object that is written at least three times in an interval is shown with the field managers
that wrote it, if they left a trace.

In a terminal, the table refreshes until Ctrl-C. In a pipe, or with -o json, it is printed once.

  netsyctl top --bucket s3://prod/netsy
  netsyctl top --bucket s3://prod/netsy --prefix /registry/configmaps/     one kind, by namespace
  netsyctl top --bucket s3://prod/netsy --interval 1m --sort bytes -o json`,
		Shared:   command.Cluster | command.Nodes | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			&cli.DurationFlag{Name: "interval", Value: 2 * time.Second, DefaultText: "2s", Usage: "sampling time for each table",
				Action: command.Between("interval", traffic.MinDuration, traffic.MaxDuration)},
			&cli.IntFlag{Name: "count", DefaultText: "0 in a terminal, else 1", Usage: "how many tables to show; 0 runs until Ctrl-C",
				Action: command.AtLeast("count", 0)},
			&cli.StringFlag{Name: "prefix", Usage: "count only keys with this prefix"},
			&cli.IntFlag{Name: "depth", Value: 2, Usage: "number of key segments after --prefix to group by",
				Action: command.Between("depth", 1, traffic.MaxDepth)},
			command.ChoiceFlag(&cli.StringFlag{Name: "sort", Usage: "writes or bytes"}, "writes", "bytes"),
			command.LimitFlag(10, "rows to show before the rest is summed; 0 shows all"),
		},
		Run: runTop,
	}
}

func runTop(c *command.Call) (command.Result, error) {
	if len(c.String("prefix")) > traffic.MaxPrefix {
		return nil, command.WrongUse("--prefix may have at most %d bytes", traffic.MaxPrefix)
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	d, err := c.Dialer(b.ClusterID)
	if err != nil {
		return nil, err
	}
	t := &top{
		ask: traffic.Remote{Dialer: d}.Top, list: b.Registry.NewNodeList(), byBytes: c.String("sort") == "bytes", limit: c.Int("limit"),
		interval: c.Duration("interval"), prefix: c.String("prefix"), depth: c.Int("depth"),
	}
	live, count := c.IsTable() && command.IsTerminal(c.Stdout), c.Int("count")
	if !live && !c.IsSet("count") {
		count = 1
	}
	if command.IsTerminal(c.Stdout) {
		fmt.Fprintf(c.Stderr, "counting writes for %s\n", t.interval)
	}
	for i := 0; count == 0 || i < count; i++ {
		next := time.Now().Add(t.interval)
		report, err := t.measure(c.Context)
		switch {
		case c.Context.Err() != nil && count == 0:
			return nil, nil
		case err != nil:
			return nil, err
		case report.Nodes == 0 && i == 0: // after the first table, keep running through outages
			return nil, advice.Errorf("no node reports its writes (see %s): %s",
				advice.Netsyctl("status"), strings.Join(report.Problems, "; "))
		}
		if err := showTop(c, report, live, i == 0); err != nil {
			return nil, err
		}
		_ = wait.For(c.Context, time.Until(next)) // wait out the interval, because requests to stopped nodes fail immediately
	}
	return nil, nil
}

// showTop writes a report in one piece, so that a terminal doesn't flicker.
func showTop(c *command.Call, r *TopReport, live, first bool) error {
	var b bytes.Buffer
	switch {
	case live:
		b.WriteString(toTop)
	case first:
	case c.IsTable():
		b.WriteString("\n")
	case c.String("output") == command.FormatYAML:
		b.WriteString("---\n")
	}
	if err := c.Fprint(&b, r); err != nil {
		return err
	}
	_, err := text.Raw(c.Stdout).Write(b.Bytes())
	return err
}

const (
	// topListInterval is how often top looks in the bucket for nodes that have joined or left.
	topListInterval = 30 * time.Second
	// topGrace is how long to wait for a node's counts after the interval ends.
	topGrace = 3 * time.Second
)

// top gathers the counts of all nodes.
type top struct {
	ask          func(context.Context, registry.Node, *peerpb.TopRequest) (*peerpb.TopResponse, error)
	list         *registry.NodeList
	interval     time.Duration
	prefix       string
	depth, limit int
	byBytes      bool

	nodes  []registry.Node
	listed time.Time
}

// listNodes refreshes t.nodes if the list is stale. It keeps the previous list while the bucket is unavailable.
func (t *top) listNodes(ctx context.Context) error {
	if time.Since(t.listed) < topListInterval {
		return nil
	}
	if t.nodes != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, topGrace)
		defer cancel()
	}
	nodes, _, err := t.list.Refresh(ctx)
	t.listed = time.Now()
	switch {
	case len(nodes) > 0:
		t.nodes = nodes
	case t.nodes == nil && err != nil:
		return fmt.Errorf("looking for the nodes: %w", err)
	case t.nodes == nil:
		return advice.Errorf("no node is registered in this bucket: check that it is the cluster's, with %s",
			advice.Netsyctl("status"))
	}
	return nil
}

func (t *top) measure(ctx context.Context) (*TopReport, error) {
	if err := t.listNodes(ctx); err != nil {
		return nil, err
	}
	bounded, cancel := context.WithTimeout(ctx, t.interval+topGrace)
	defer cancel()
	req := &peerpb.TopRequest{DurationNanos: int64(t.interval), Prefix: []byte(t.prefix), Depth: int32(t.depth)}
	answers, errs := make([]*peerpb.TopResponse, len(t.nodes)), make([]error, len(t.nodes))
	var wg sync.WaitGroup
	for i, n := range t.nodes {
		wg.Go(func() { answers[i], errs[i] = t.ask(bounded, n, req) })
	}
	wg.Wait()

	r := &TopReport{At: time.Now().UTC(), Seconds: t.interval.Seconds(), Problems: []string{}}
	prefixes, clients, keys := topSums{}, topSums{}, topSums{}
	managers := map[string][]string{} // by key
	for i, answer := range answers {
		switch s, id := status.Convert(errs[i]), t.nodes[i].NodeID; s.Code() {
		case codes.OK:
			r.Nodes++
			prefixes.add(answer.Prefixes, time.Duration(answer.DurationNanos))
			clients.add(answer.Clients, time.Duration(answer.DurationNanos))
			keys.add(answer.Keys, time.Duration(answer.DurationNanos))
			addManagers(managers, answer.Keys)
		case codes.PermissionDenied:
			return nil, errors.New("permission denied: use an admin certificate (netsyctl cert admin NAME)")
		case codes.Unimplemented:
			r.Problems = append(r.Problems, id+" is not counted: it runs a version without top, and needs an upgrade")
		default:
			r.Problems = append(r.Problems, id+" is not counted: "+escapeTopText(s.Message()))
		}
	}
	r.Prefixes, r.Clients, r.Keys = []topPrefix{}, []topClient{}, []topKey{}
	for _, row := range prefixes.sorted(t.byBytes, t.limit) {
		r.Total.add(row.topRates)
		r.Prefixes = append(r.Prefixes, topPrefix{row.name, row.detail, row.name == "", row.topRates})
	}
	for _, row := range clients.sorted(t.byBytes, t.limit) {
		r.Clients = append(r.Clients, topClient{row.name, row.detail, row.name == "", row.topRates})
	}
	for _, row := range keys.sorted(t.byBytes, t.limit) {
		slices.Sort(managers[row.name])
		r.Keys = append(r.Keys, topKey{row.name, slices.Compact(managers[row.name]), row.name == "", row.topRates})
	}
	return r, ctx.Err()
}

func addManagers(byKey map[string][]string, rows []*peerpb.TopRow) {
	for _, row := range rows {
		key := escapeTopText(string(row.Name))
		for _, name := range row.Managers {
			byKey[key] = append(byKey[key], escapeTopText(name))
		}
	}
}

// TopReport holds the write rates of one interval. Names use Go string escapes, so that any key can be printed.
type TopReport struct {
	At       time.Time   `json:"at"`
	Seconds  float64     `json:"interval_seconds"`
	Nodes    int         `json:"nodes"` // number of nodes that responded
	Total    topRates    `json:"total"`
	Prefixes []topPrefix `json:"prefixes"`
	Clients  []topClient `json:"clients"`
	Keys     []topKey    `json:"keys"` // without deleted ranges, and the writes through nodes of 0.10.0
	Problems []string    `json:"problems"`
}

type topPrefix struct {
	Prefix string `json:"prefix"`
	Kind   string `json:"kind,omitempty"`
	Rest   bool   `json:"rest,omitempty"` // the sum of the rows that are not listed
	topRates
}

type topClient struct {
	Client  string `json:"client"`
	Address string `json:"address,omitempty"`
	Rest    bool   `json:"rest,omitempty"`
	topRates
}

type topKey struct {
	Key       string   `json:"key"`
	WrittenBy []string `json:"written_by,omitempty"` // Kubernetes' field managers
	Rest      bool     `json:"rest,omitempty"`
	topRates
}

type topRates struct {
	Writes  float64 `json:"writes_per_second"` // puts and deletes
	Puts    float64 `json:"puts_per_second"`
	Deletes float64 `json:"deletes_per_second"`
	Bytes   float64 `json:"bytes_per_second"`
}

func (r *topRates) add(x topRates) {
	r.Writes += x.Writes
	r.Puts += x.Puts
	r.Deletes += x.Deletes
	r.Bytes += x.Bytes
}

type topID struct{ name, detail string }

type topRow struct {
	topID
	topRates
}

// topSums adds up the rows of several nodes.
type topSums map[topID]topRates

func (s topSums) add(rows []*peerpb.TopRow, d time.Duration) {
	seconds := max(d, traffic.MinDuration).Seconds()
	for _, row := range rows {
		id := topID{escapeTopText(string(row.Name)), escapeTopText(row.Detail)}
		puts, deletes, sum := float64(row.Puts)/seconds, float64(row.Deletes)/seconds, s[id]
		sum.add(topRates{puts + deletes, puts, deletes, float64(row.Bytes) / seconds})
		s[id] = sum
	}
}

// sorted returns the rows in descending order of load, truncated to the given limit. Any remaining load is summed in a
// final unnamed row.
func (s topSums) sorted(byBytes bool, limit int) (rows []topRow) {
	for id, rates := range s {
		if id.name != "" {
			rows = append(rows, topRow{id, rates})
		}
	}
	slices.SortFunc(rows, func(a, b topRow) int {
		first, second := cmp.Compare(b.Writes, a.Writes), cmp.Compare(b.Bytes, a.Bytes)
		if byBytes {
			first, second = second, first
		}
		return cmp.Or(first, second, cmp.Compare(a.name, b.name), cmp.Compare(a.detail, b.detail))
	})
	rest := s[topID{}]
	if limit > 0 && len(rows) > limit {
		for _, row := range rows[limit:] {
			rest.add(row.topRates)
		}
		rows = rows[:limit]
	}
	if rest.Writes > 0 {
		rows = append(rows, topRow{topRates: rest})
	}
	return rows
}

// escapeTopText escapes user data so that it can't control the terminal or break the table.
func escapeTopText(s string) string {
	quoted := strconv.Quote(s)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}

func (r *TopReport) Table(w io.Writer) {
	fmt.Fprintf(w, "%s, over %gs, on %d of %d nodes: %s writes/s, %s/s\n",
		table.Time(r.At), r.Seconds, r.Nodes, r.Nodes+len(r.Problems), topRate(r.Total.Writes), text.Size(r.Total.Bytes))
	line := func(name, detail string, x topRates) {
		table.Row(w, topRate(x.Writes), topRate(x.Deletes), text.Size(x.Bytes), table.OrDash(detail), cmp.Or(name, "(all others)"))
	}
	if len(r.Prefixes) > 0 {
		fmt.Fprintln(w, "\nWRITES/S\tDELETES/S\tBYTES/S\tKIND\tPREFIX")
		for _, p := range r.Prefixes {
			line(p.Prefix, p.Kind, p.topRates)
		}
		fmt.Fprintln(w, "\nWRITES/S\tDELETES/S\tBYTES/S\tADDRESS\tCLIENT")
		for _, c := range r.Clients {
			line(c.Client, c.Address, c.topRates)
		}
	}
	if len(r.Keys) > 0 {
		fmt.Fprintln(w, "\nWRITES/S\tDELETES/S\tBYTES/S\tWRITTEN BY\tKEY")
		for _, k := range r.Keys {
			line(k.Key, strings.Join(k.WrittenBy, ", "), k.topRates)
		}
	}
	for _, p := range r.Problems {
		fmt.Fprintf(w, "\n%s\n", p)
	}
}

func topRate(n float64) string {
	if n == 0 || n >= 10 {
		return fmt.Sprintf("%.0f", n)
	}
	return fmt.Sprintf("%.2g", n)
}
