package monitorcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/cost"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// defaultHealthPort matches the default of NETSY_BIND_HEALTH.
const defaultHealthPort = 8080

// Cost declares netsyctl cost.
func Cost() *command.Spec {
	price := func(name string, v float64, usage string) cli.Flag {
		return &cli.Float64Flag{Name: name, Value: v, Usage: usage}
	}
	return &command.Spec{
		Name:  "cost",
		Usage: "estimate the monthly cost of object storage",
		Description: `Samples each process's metrics for --window, lists the bucket, and extrapolates to a month (730 h). For a
good estimate, measure an hour of typical load. Checks, merges, deletions and a second bucket are
calculated from the measured writes. Nodes, electors and compactors are discovered automatically; add
others with --metrics. Unreachable processes are reported and excluded.
The output also shows how far back you can restore, and the cost of that history.

The default prices are those of S3 in us-east-1, in US dollars. A price file is JSON, such as
{"put_per_1000": 0.005, "storage_gb_month": 0.023}. A GB is 2^30 bytes. Old versions and soft-deleted
objects are included if the credentials can list them (s3:ListBucketVersions). Not included: the polls
of scheduled jobs, retries, minimum sizes and durations of storage classes, KMS, and cross-zone traffic.

Traffic of the cluster's bucket is free by default, as within its region. Behind a NAT gateway, or outside
the region, give --price-read-gb and --price-write-gb.

  netsyctl cost --bucket s3://prod/netsy --window 1h
  netsyctl cost --bucket s3://prod/netsy --since-start --prices prices.json`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			&cli.DurationFlag{Name: "window", Value: time.Minute, DefaultText: "1m0s", Usage: "how long to watch the counters"},
			&cli.BoolFlag{Name: "since-start", Usage: "use the totals since each process started, instead of --window"},
			&cli.StringSliceFlag{Name: "metrics", Usage: "a process's health port (`HOST:PORT` or URL); may be repeated"},
			&cli.IntFlag{Name: "health-port", Value: defaultHealthPort, Usage: "health port of discovered processes, instead of the one that each reports; 0 uses only --metrics"},
			&cli.StringFlag{Name: "prices", Usage: "a JSON `FILE` of prices; flags override it"},
			price("price-put-per-1000", cost.Examples.PutPer1000, "price per 1000 writes"),
			price("price-list-per-1000", cost.Examples.ListPer1000, "price per 1000 listings"),
			price("price-get-per-1000", cost.Examples.GetPer1000, "price per 1000 reads, including metadata reads"),
			price("price-delete-per-1000", cost.Examples.DeletePer1000, "price per 1000 deletions"),
			price("price-storage-gb-month", cost.Examples.StorageGBMonth, "price per GB stored for a month"),
			price("price-read-gb", cost.Examples.ReadGB, "price per GB from the cluster's bucket"),
			price("price-write-gb", cost.Examples.WriteGB, "price per GB to the cluster's bucket"),
			price("price-transfer-gb", cost.Examples.TransferGB, "price per GB to or from the second bucket; use 0 within a region"),
		},
		Run: runCost,
	}
}

// CostOutput is the output of cost.
type CostOutput struct {
	ClusterID string       `json:"cluster_id"`
	Store     string       `json:"store"`
	Window    float64      `json:"window_seconds"` // 0 with --since-start
	Processes []processRow `json:"processes"`
	Prices    cost.Prices  `json:"prices"`
	Uncounted string       `json:"uncounted,omitempty"` // why old versions and soft-deleted objects are excluded
	cost.Estimate

	Reach       *clusterview.RestoreWindow `json:"reach"`
	ForRestores cost.Stored                `json:"for_restores"` // the share of storage kept only for restores
	// Checks is for today's contents. The totals include the checks of the settled bucket.
	Checks float64 `json:"checks_cost_month"`

	name string
}

type processRow struct {
	Metrics   string  `json:"metrics"`
	Seconds   float64 `json:"seconds"` // length of the measurement
	Restarted bool    `json:"restarted"`
	Error     string  `json:"error,omitempty"` // why the process is excluded
}

func runCost(c *command.Call) (command.Result, error) {
	prices, err := pricesOf(c)
	if err != nil {
		return nil, err
	}
	window := c.Duration("window")
	if c.Bool("since-start") {
		window = 0
	} else if window < time.Second {
		return nil, command.WrongUse("--window must be at least 1s (got %s)", window)
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	v, err := b.View(c.Context, nil)
	if err != nil {
		return nil, err
	}
	discovered := *v
	if c.IsSet("health-port") {
		discovered.Processes = nil
	}
	targets, err := costTargets(&discovered, c.Int("health-port"), c.StringSlice("metrics"))
	if err != nil {
		return nil, err
	}
	x := &CostOutput{ClusterID: b.ClusterID, Store: v.Store, Window: window.Seconds(), Prices: prices, name: c.Target.Name()}
	did, err := x.measure(c.Context, targets, window, c.Progress)
	if err != nil {
		return nil, err
	}
	contents, err := bucket.List(c.Context, b.Store)
	if err != nil {
		return nil, err
	}
	retained, err := cost.Retained(c.Context, b.Store)
	if err != nil {
		x.Uncounted = err.Error()
	}
	cluster := cost.Cluster{Contents: contents, Retained: retained, Rules: snapshotRules(v), Encrypted: v.Encryption != nil}
	if r := v.Roles; r != nil {
		cluster.Compactors = len(r.Compactors)
		cluster.BuiltIn = !slices.ContainsFunc(r.Compactors, func(h clusterview.Holder) bool { return !h.BuiltIn })
	}
	if v.Backup != nil {
		cluster.CopiedToDisk = strings.HasPrefix(v.Backup.Store, "file:")
		cluster.Copied = !cluster.CopiedToDisk
		cluster.CopyScheduled = v.Backup.Every() > 0
	}
	x.Estimate = cost.Settle(did, cluster, prices)
	x.Reach, x.ForRestores = v.Reach, cost.ForRestores(contents, prices)
	x.Checks = cost.Checks(contents, prices)
	return x, nil
}

// snapshotRules returns the rules that the cluster's compactors follow.
func snapshotRules(v *clusterview.View) config.Snapshot {
	var record settings.Record
	if v.Settings != nil {
		record.Values = v.Settings.Values
	}
	compactor := settings.Process{Role: presence.Compactor}
	for _, p := range v.Processes {
		if p.Has(presence.Compactor) {
			compactor = p
		}
	}
	return settings.Follow(config.Defaults(), compactor, record).Snapshot
}

// pricesOf returns the default prices, overridden by the price file and then by flags.
func pricesOf(c *command.Call) (cost.Prices, error) {
	p := cost.Examples
	if path := c.String("prices"); path != "" {
		b, err := os.ReadFile(path)
		if err != nil {
			return p, command.WrongUse("--prices: %w", err)
		}
		if p, err = cost.ParsePrices(text.Decode(b), p); err != nil {
			return p, command.WrongUse("%s: %w", path, err)
		}
	}
	for flag, v := range map[string]*float64{
		"price-put-per-1000": &p.PutPer1000, "price-list-per-1000": &p.ListPer1000, "price-get-per-1000": &p.GetPer1000,
		"price-delete-per-1000": &p.DeletePer1000, "price-storage-gb-month": &p.StorageGBMonth, "price-read-gb": &p.ReadGB,
		"price-write-gb": &p.WriteGB, "price-transfer-gb": &p.TransferGB,
	} {
		if c.IsSet(flag) {
			*v = c.Float64(flag)
		}
	}
	if err := p.Validate(); err != nil {
		return p, command.WrongUse("%w", err)
	}
	return p, nil
}

// costTargets returns the deduplicated metrics URLs of all discovered and named processes.
func costTargets(v *clusterview.View, port int, named []string) ([]string, error) {
	var urls []string
	add := func(u string) {
		if slices.Contains(urls, u) {
			return
		}
		urls = append(urls, u)
	}
	for _, n := range named {
		u, err := metricsURL(n)
		if err != nil {
			return nil, err
		}
		add(u)
	}
	if port == 0 {
		return urls, nil
	}
	for _, address := range healthAddresses(v, strconv.Itoa(port)) {
		add("http://" + address + "/metrics")
	}
	return urls, nil
}

// healthAddresses returns the health ports that the processes report, and the usual port on the
// other known hosts.
func healthAddresses(v *clusterview.View, usual string) (addresses []string) {
	var hosts []string
	ofNode := map[string]string{}
	for i := range v.Nodes {
		for _, p := range v.Nodes[i].PeerURLs {
			if u, err := url.Parse(p); err == nil {
				ofNode[v.Nodes[i].NodeID] = u.Hostname()
				hosts = append(hosts, u.Hostname())
			}
		}
	}
	for _, l := range []*clusterview.Leader{v.Elector, v.Compactor} {
		if l != nil {
			host, _, _ := net.SplitHostPort(l.Address)
			hosts = append(hosts, host)
		}
	}
	listeners := map[string]int{}
	for _, p := range v.Processes {
		listeners[p.Health]++
	}
	covered := map[string]bool{"": true}
	for _, p := range v.Processes {
		bound, port, err := net.SplitHostPort(p.Health)
		if err != nil || port == "0" {
			continue
		}
		advertised, _, _ := net.SplitHostPort(p.Address)
		host := cmp.Or(advertised, ofNode[p.Name], p.Name)
		covered[host] = true
		// An address that several processes have, such as localhost, doesn't tell them apart.
		if bound != "" && !net.ParseIP(bound).IsUnspecified() && listeners[p.Health] == 1 {
			host = bound
		}
		addresses = append(addresses, net.JoinHostPort(host, port))
	}
	for _, host := range hosts {
		if !covered[host] {
			addresses = append(addresses, net.JoinHostPort(host, usual))
		}
	}
	return addresses
}

// metricsURL expands a --metrics value to a full URL.
func metricsURL(s string) (string, error) {
	full := s
	if !strings.Contains(s, "://") {
		full = "http://" + s
	}
	u, err := url.Parse(full)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return "", command.WrongUse("--metrics %q is neither HOST:PORT nor a URL", s)
	}
	if u.Path == "" || u.Path == "/" {
		u.Path = "/metrics"
	}
	return u.String(), nil
}

// measure scrapes every target twice, waiting for the given window in between. If the window is 0, it scrapes only
// once.
func (x *CostOutput) measure(ctx context.Context, targets []string, window time.Duration, p *command.Progress) ([]cost.Measured, error) {
	before, failed := scrapeAll(ctx, targets)
	after := before
	answer := len(targets) - len(failed)
	if window > 0 && answer > 0 {
		p.Step("watching the counters of %s for %s", processes(answer), window)
		if wait.For(ctx, window) != nil {
			return nil, ctx.Err()
		}
		var lost map[string]error
		after, lost = scrapeAll(ctx, targets)
		for u, err := range lost {
			failed[u] = errors.Join(failed[u], err)
		}
	}
	var did []cost.Measured
	x.Processes = []processRow{}
	for _, u := range targets {
		if err := failed[u]; err != nil {
			x.Processes = append(x.Processes, processRow{Metrics: redact.Text(u), Error: strings.ReplaceAll(redact.Text(err.Error()), "\n", "; ")})
			continue
		}
		m := cost.SinceStart(after[u])
		if window > 0 {
			m = cost.Between(before[u], after[u])
		}
		did = append(did, m)
		x.Processes = append(x.Processes, processRow{Metrics: redact.Text(u), Seconds: m.Seconds, Restarted: m.Restarted})
	}
	return did, ctx.Err()
}

// scrapeAll scrapes the URLs concurrently. Each URL appears in exactly one of the returned maps.
func scrapeAll(ctx context.Context, urls []string) (map[string]*cost.Sample, map[string]error) {
	samples, failed := map[string]*cost.Sample{}, map[string]error{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, u := range urls {
		wg.Go(func() {
			s, err := cost.Scrape(ctx, u)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[u] = err
				return
			}
			samples[u] = s
		})
	}
	wg.Wait()
	return samples, failed
}

func (x *CostOutput) Table(w io.Writer) {
	table.Cluster(w, x.name, x.ClusterID, x.Store)
	table.Row(w, "restorable", x.Reach.String())
	table.Row(w, "keeping that", fmt.Sprintf("%s a month: %s, %s of the stored data", money(x.ForRestores.Cost), text.Plural(x.ForRestores.Objects, "object"), text.Size(x.ForRestores.Bytes)))
	table.Row(w, "measured", x.howMeasured())
	for _, p := range x.Processes {
		switch {
		case p.Error != "":
			table.Row(w, "left out", p.Metrics+": "+p.Error)
		case p.Restarted:
			table.Row(w, "restarted", p.Metrics+": requests before the restart are not counted")
		}
	}
	table.Row(w)
	if len(x.Operations) > 0 {
		table.Row(w, "OPERATION", "BILLED AS", "MEASURED", "PER MONTH", "COST A MONTH")
		for _, o := range x.Operations {
			table.Row(w, o.Operation, o.Class, count(o.Measured), count(o.Month), money(o.Cost))
		}
		table.Row(w, "bytes written", "write", text.Size(x.WrittenBytes), text.Size(x.WrittenMonth), money(x.WrittenCost))
		table.Row(w, "bytes read", "read", text.Size(x.ReadBytes), text.Size(x.ReadMonth), money(x.ReadCost))
		table.Row(w)
	}
	table.Row(w, "STORED", "OBJECTS", "SIZE", "COST A MONTH")
	for _, s := range x.Stored {
		table.Row(w, s.Kind, strconv.Itoa(s.Objects), text.Size(s.Bytes), money(s.Cost))
	}
	if x.Uncounted != "" {
		table.Row(w, "old versions", "not counted: "+x.Uncounted)
	}
	table.Row(w)
	if len(x.Operations) == 0 {
		table.Row(w, "a month", money(x.Storage)+" for storage; requests are unknown")
		return
	}
	table.Row(w, "FURTHER", "COST A MONTH")
	for _, item := range x.Further {
		table.Row(w, item.What, money(item.Cost))
	}
	table.Row(w)
	table.Row(w, "a month", fmt.Sprintf("%s: requests %s, stored %s, traffic %s, between regions %s",
		money(x.Total), money(x.Requests), money(x.Storage), money(x.ReadCost+x.WrittenCost+x.Overhead), money(x.Transfer)))
}

func (x *CostOutput) howMeasured() string {
	answer := 0
	for _, p := range x.Processes {
		if p.Error == "" {
			answer++
		}
	}
	of := fmt.Sprintf("%d of %d processes", answer, len(x.Processes))
	switch {
	case answer == 0:
		return "storage only: no process answers (see --metrics, --health-port)"
	case x.Window == 0:
		return of + ", each since its start"
	}
	return fmt.Sprintf("%s, for %s", of, time.Duration(x.Window*float64(time.Second)))
}

func count(n float64) string { return strconv.FormatFloat(n, 'f', 0, 64) }
func money(n float64) string { return strconv.FormatFloat(n, 'f', 4, 64) }

func processes(n int) string {
	if n == 1 {
		return "1 process"
	}
	return fmt.Sprintf("%d processes", n)
}
