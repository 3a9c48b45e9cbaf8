// Command bench measures Netsy alongside etcd, kine and T4 in one run, and prints the tables of docs/reference/benchmarks.md.
// README.md explains how to read them.
//
//	go run . -quick
//	go run . -run speed -nodes 3 -shapes create,update
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

func main() {
	o, err := parse(os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err == nil {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed output must not end the program before it has cleaned up
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
		err = run(ctx, o)
		stop()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// options are the flags. Their usage texts explain them.
type options struct {
	studies, shapes, peers []string
	stores, phases, steps  []string
	nodes, clients         []int
	quick                  bool

	keys, size int
	cache      int // MiB
	duration   time.Duration
	rounds     int
	updates    int

	pods, rate, turns        int
	rates                    []int
	svg                      string
	period, patience, outage time.Duration

	recoveries      []string
	events, watches int

	scenes   []string
	fleet    int
	fleetFor time.Duration

	operations    *regexp.Regexp
	via, values   []string
	operationSize int
	seed          uint64

	largeMB, largePod         int
	largeHistory, largeMemory int

	clusterKeys, clusterNodes int
	leases                    int
	renewFor                  time.Duration

	wearDir string
	wearFor time.Duration

	dir, json, logs, profiles, programs, beside string
	out                                         io.Writer // receives the tables
}

func parse(args []string) (o options, err error) {
	o.out = os.Stdout
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	names := func(name, usage string, known []string, into *[]string) {
		f.Func(name, usage+": "+strings.Join(known, ","), func(s string) error {
			*into = strings.Split(s, ",")
			for _, n := range *into {
				if !slices.Contains(known, n) {
					return fmt.Errorf("there is no %q", n)
				}
			}
			return nil
		})
	}
	numbers := func(name, usage string, into *[]int) {
		f.Func(name, usage, func(s string) error {
			for p := range strings.SplitSeq(s, ",") {
				n, err := positive(p)
				if err != nil {
					return err
				}
				*into = append(*into, n)
			}
			return nil
		})
	}
	number := func(name, usage string, into *int) {
		f.Func(name, usage, func(s string) (err error) { *into, err = positive(s); return err })
	}
	names("run", "studies to run (default all; wear only with -wear-dir)", studyNames(), &o.studies)
	f.BoolVar(&o.quick, "quick", false, "run everything at a small size, to see that it works")
	f.StringVar(&o.dir, "dir", "", "`directory` on the disk to measure (default: the temporary directory)")
	f.StringVar(&o.json, "json", "", "`file` for the samples of every round")
	f.StringVar(&o.logs, "logs", "", "`directory` that keeps the members' logs, Netsy's at level info")
	f.StringVar(&o.profiles, "profiles", "", "`directory` for profiles of Netsy's nodes and followers; don't quote the figures of such a run")
	f.StringVar(&o.programs, "programs", "", "`directory` of programs that need no building: netsy-node, netsy-compactor, netsyctl, etcd@3.7, etcdutl@3.7, t4, kine, versitygw, exemplar")

	names("shapes", "speed: kinds of load (default all)", shapeNames(), &o.shapes)
	names("peers", "stores to compare with (default etcd, and in most studies T4)", []string{etcdName, t4Name, kineName}, &o.peers)
	f.StringVar(&o.beside, "beside", "", "rates, kubernetes, failover, recovery, fleets, steady, speed, distant: `path` of another netsy-node to compare with")
	numbers("nodes", "steady, speed, encryption, distant, follow, strain, cutover: sizes of the clusters (default 3,1)", &o.nodes)
	numbers("clients", "speed: concurrent clients, or watchers (default: each shape's own)", &o.clients)
	number("keys", "steady, speed, encryption, distant: keys that each store is filled with (default 100000)", &o.keys)
	number("value", "steady, speed, encryption, distant, cluster: bytes of a value (default 2048)", &o.size)
	number("cache", "steady, speed, encryption: MiB of Netsy's small value cache (default: a sixteenth of the values)", &o.cache)
	number("updates", "steady: updates between two compactions (default: a fifth of the keys)", &o.updates)
	number("rounds", "how often each store is measured under each load (default 5)", &o.rounds)
	f.DurationVar(&o.duration, "duration", 0, "length of one such measurement (default 1.5s)")

	names("stores", "rates, kubernetes, failover, recovery, fleets: the only stores to measure", []string{"netsy", twoNodesName, besideName, etcdName, t4Name}, &o.stores)
	names("phases", "kubernetes: phases (default all)", phaseNames(), &o.phases)
	number("pods", "rates, kubernetes, recovery, follow, strain, cutover: pods, with any other objects in proportion (default 150000)", &o.pods)
	number("rate", "kubernetes, follow, strain: writes a second when busy (default 720; the full rollout has 2020)", &o.rate)
	numbers("rates", "rates: the writes a second to measure (default 90,180,360,720)", &o.rates)
	number("turns", "rates: how often each store is started, filled and measured, in turn with the others (default 1)", &o.turns)
	f.StringVar(&o.svg, "svg", "", "rates: `file` for a picture of the p99 against the rate")
	f.DurationVar(&o.period, "period", 0, "kubernetes: length of the phases busy, check and idle; also of a measurement in rates and follow, and of a profile in large (default 45s)")
	f.DurationVar(&o.outage, "outage", 0, "strain: how long the bucket or the follower is away or frozen (default 5m)")
	f.DurationVar(&o.patience, "patience", 3*time.Minute, "rates, kubernetes: by how much a phase may exceed the period; the fill may take twice this; operations: how long one may take")

	names("recoveries", "recovery: what to measure (default all)", recoveryNames, &o.recoveries)
	number("events", "recovery: Events with leases (default 1000000)", &o.events)
	number("watches", "recovery: watches that resume (default 3000)", &o.watches)

	names("scenes", "fleets: scenes (default all)", sceneNames(), &o.scenes)
	number("fleet", "fleets: clients (default 900)", &o.fleet)
	f.DurationVar(&o.fleetFor, "fleet-for", 0, "fleets: the longest round of a scene (default 30s)")

	o.operations = regexp.MustCompile("")
	f.Func("operations", "operations: only those whose name matches this `regexp`, such as 'old revision|^HashKV'", func(s string) (err error) {
		o.operations, err = regexp.Compile(s)
		return err
	})
	names("via", "operations: ways to reach the store (default all)", []string{viaGRPC, viaJSON, viaCommand}, &o.via)
	names("values", "operations: sizes of values (default all; with -quick, ordinary,any)", mapped(settings, func(s setting) string { return s.values }), &o.values)
	number("size", "operations: the small size, in keys with ordinary values; the other is ten times that (default 5000)", &o.operationSize)
	f.Uint64Var(&o.seed, "seed", 0, "operations: repeat the inputs of the run that printed this `number` (default: a new one)")

	names("steps", "large: steps after the fill (default all)", largeStepNames(), &o.steps)
	number("large-mb", "large: MB of pods, history included (default 30000)", &o.largeMB)
	f.IntVar(&o.largeHistory, "large-history", 50, "large: `percent` of that which is history")
	f.IntVar(&o.largePod, "large-pod", 100_000, "large: least `bytes` of a pod; the smallest has about 10,000")
	f.IntVar(&o.largeMemory, "large-memory", 4096, "large: `MiB` for each node, page cache included, which needs root; 0 means no limit")

	number("cluster-keys", "cluster: keys (default 1000000)", &o.clusterKeys)
	number("cluster-nodes", "cluster: nodes, each with a copy of the data (default 3)", &o.clusterNodes)
	number("leases", "cluster: Lease objects, each renewed every 10 s (default 130000)", &o.leases)
	f.DurationVar(&o.renewFor, "renew-for", 0, "cluster: how long the leases are renewed (default 2m)")

	f.StringVar(&o.wearDir, "wear-dir", "", "wear: `directory` on a disk that nothing else uses")
	f.DurationVar(&o.wearFor, "wear-for", 0, "wear: how long each store is written to (default 1m)")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if f.NArg() > 0 {
		return o, fmt.Errorf("%q is not a flag: name studies with -run, separated by commas", f.Arg(0))
	}
	if o.largeHistory < 0 || o.largeHistory > 99 {
		return o, fmt.Errorf("-large-history is %d, and must be from 0 to 99", o.largeHistory)
	}
	o.setDefaults()
	return o, nil
}

func positive(s string) (int, error) {
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q is not a number above 0", s)
	}
	return n, nil
}

func (o *options) setDefaults() {
	d := options{
		keys: 100_000, duration: 1500 * time.Millisecond, rounds: 5, pods: fullPods, period: 45 * time.Second,
		largeMB: 30_000, clusterKeys: 1_000_000, leases: 130_000, renewFor: 2 * time.Minute, wearFor: time.Minute,
		events: 1_000_000, watches: 3000, fleet: 900, fleetFor: 30 * time.Second, outage: 5 * time.Minute,
		operationSize: 5000,
	}
	if o.quick {
		d = options{
			keys: 2000, duration: 200 * time.Millisecond, rounds: 2, pods: 1500, period: 2 * time.Second,
			largeMB: 100, clusterKeys: 10_000, leases: 1300, renewFor: 2 * time.Second, wearFor: 3 * time.Second,
			events: 10_000, watches: 300, fleet: 18, fleetFor: 3 * time.Second, outage: 3 * time.Second,
			operationSize: 100,
		}
	}
	o.keys, o.size = cmp.Or(o.keys, d.keys), cmp.Or(o.size, 2048)
	o.rate, o.period = cmp.Or(o.rate, defaultRate), cmp.Or(o.period, d.period)
	o.outage = cmp.Or(o.outage, d.outage)
	o.events, o.watches = cmp.Or(o.events, d.events), cmp.Or(o.watches, d.watches)
	o.fleet, o.fleetFor = cmp.Or(o.fleet, d.fleet), cmp.Or(o.fleetFor, d.fleetFor)
	o.operationSize, o.seed = cmp.Or(o.operationSize, d.operationSize), cmp.Or(o.seed, 1+rand.Uint64N(1e9))
	o.updates = cmp.Or(o.updates, o.keys/5)
	o.duration, o.rounds = cmp.Or(o.duration, d.duration), cmp.Or(o.rounds, d.rounds)
	o.pods, o.largeMB = cmp.Or(o.pods, d.pods), cmp.Or(o.largeMB, d.largeMB)
	o.clusterKeys, o.clusterNodes = cmp.Or(o.clusterKeys, d.clusterKeys), cmp.Or(o.clusterNodes, clusterNodes)
	o.leases, o.renewFor, o.wearFor = cmp.Or(o.leases, d.leases), cmp.Or(o.renewFor, d.renewFor), cmp.Or(o.wearFor, d.wearFor)
	if o.quick && len(o.values) == 0 {
		o.values = []string{"ordinary", "any"}
	}
	if len(o.rates) == 0 {
		o.rates = []int{90, 180, 360, 720}
	}
	if len(o.nodes) == 0 {
		o.nodes = []int{3, 1}
	}
}

// contains reports whether a name is asked for. An empty list asks for all.
func contains(names []string, name string) bool {
	return len(names) == 0 || slices.Contains(names, name)
}

// progress receives progress messages. The tables go to standard output.
var progress = os.Stderr

func logf(format string, args ...any) {
	fmt.Fprintf(progress, "%s %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
}
