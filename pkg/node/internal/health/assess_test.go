package health

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// change alters the facts of a healthy replica.
type change func(*Facts)

func replica(changes ...change) *Facts {
	f := &Facts{
		HasLeader:      true,
		Primary:        "other",
		PrimaryAnswers: true,
		Heard:          true,
		ContactTimeout: time.Second,
		Joined:         true,
		Releasable:     true,
	}
	for _, c := range changes {
		c(f)
	}
	return f
}

func primary(f *Facts) {
	f.Primary, f.Named, f.PrimaryAnswers, f.Commits = "self", true, false, ByVoters
}
func alone(f *Facts)    { primary(f); f.Alone = true }
func lasting(f *Facts)  { f.FaultFor = replaceAfter }
func stopping(f *Facts) { f.Stopping = true }
func unheard(f *Facts)  { f.Heard, f.SinceContact = false, time.Minute }
func isNew(f *Facts)    { f.Joined = false }
func loading(f *Facts)  { f.Loading = true }

func leaderless(f *Facts) {
	f.HasLeader, f.LeaderlessFor, f.PrimaryAnswers = false, LeaderlessGrace, false
}

func clusterWorks(f *Facts) { f.Lock = Lock{Known: true, Holder: "e", Serving: true, Renewed: true} }

func unfit(r fitness.Resource) change {
	return func(f *Facts) { f.Unfit = &pb.Unfit{Resource: string(r), Reason: "verdict"} }
}

func degraded(r fitness.Resource) change {
	return func(f *Facts) { f.Degraded = Degradation{r, "failure"} }
}

// summary names the readiness code, and each other answer that differs from a healthy node's.
func summary(a Assessment) string {
	words := []string{string(a.Ready.Code)}
	add := func(is bool, format string, args ...any) {
		if is {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(!a.Electable.Healthy(), "ineligible")
	add(!a.Serves, "broken")
	add(a.Avoid.Code != "", "avoid:%s", a.Avoid.Code)
	add(a.Replace.Code != "", "replace:%s", a.Replace.Code)
	add(a.Redirect, "redirect")
	add(a.CutOff, "cut-off")
	return strings.Join(words, " ")
}

func TestAssess(t *testing.T) {
	const disk, bucket, network = fitness.Disk, fitness.Bucket, fitness.Network
	var (
		starting     = func(f *Facts) { f.Starting = true }
		failed       = func(f *Facts) { f.Failure = errors.New("fatal") }
		rolledBack   = func(f *Facts) { f.Mismatch, f.MismatchStops = "rolled back", true }
		chunksGone   = func(f *Facts) { f.Mismatch = "short" }
		diskNeeded   = func(f *Facts) { f.Releasable = false }
		diskWaits    = func(f *Facts) { f.DiskWait = LeaderlessGrace }
		diskHangs    = func(f *Facts) { f.DiskWait = diskHungAfter }
		stalled      = func(f *Facts) { f.Stalled = true }
		primaryUnfit = func(f *Facts) { f.PrimaryUnfit = true }
		noPrimary    = func(f *Facts) { f.Primary = "" }
		lockStands   = func(f *Facts) { f.Lock.Renewed = false }
		nobodyServes = func(f *Facts) { f.Lock.Serving = false }
		justNow      = func(f *Facts) { f.LeaderlessFor-- }
		loadStalls   = func(f *Facts) { f.LoadIdle = loadStalledAfter }
		loadFailed   = func(f *Facts) { f.LoadFailed = true }
		othersServe  = func(f *Facts) { f.PrimaryAnswers = true }
	)
	cutOff := []change{leaderless, unheard, clusterWorks}
	for _, c := range []struct {
		name    string
		changes []change
		want    string
	}{
		{"healthy", nil, "ok"},
		{"starting", []change{starting}, "starting ineligible broken"},
		{"stopping", []change{stopping, degraded(disk), unfit(disk), lasting}, "stopping ineligible broken avoid:disk"},
		{"unable to exit", []change{stopping, diskHangs}, "stopping ineligible broken replace:disk redirect"},
		{"failed", []change{failed}, "failed"},
		{"rolled-back bucket", []change{rolledBack}, "history ineligible"},
		{"missing chunks", []change{chunksGone}, "history"},

		{"term failed on the bucket", []change{degraded(bucket), lasting}, "ok ineligible"},
		{"all disks fail", []change{degraded(disk), lasting}, "disk ineligible broken"},
		{"own disk fails", []change{degraded(disk), unfit(disk)}, "disk ineligible broken avoid:disk replace:disk redirect"},
		{"own disk fails, but is needed", []change{degraded(disk), unfit(disk), diskNeeded}, "disk ineligible broken avoid:disk redirect"},
		{"lone disk fails", []change{alone, degraded(disk)}, "disk ineligible broken replace:disk"},

		{"briefly unfit", []change{unfit(disk)}, "ok avoid:disk"},
		{"unfit, and waiting for the disk", []change{unfit(disk), diskWaits}, "ok avoid:disk redirect"},
		{"all wait for their disks", []change{diskWaits, lasting}, "ok"},
		{"unfit disk", []change{unfit(disk), lasting}, "ok avoid:disk replace:disk"},
		{"unfit bucket", []change{unfit(bucket), lasting}, "ok avoid:storage_away replace:storage_away"},
		{"unfit network", []change{unfit(network), lasting}, "ok avoid:cut_off replace:cut_off"},
		{"a verdict without an elector", []change{unfit(disk), lasting, unheard}, "ok avoid:disk"},

		{"unfit Primary", []change{primary, unfit(disk), lasting}, "ok"},
		{"unfit, as the Primary is", []change{unfit(disk), lasting, primaryUnfit}, "ok avoid:disk replace:disk"},
		{"unfit, and the Primary is dead", []change{unfit(disk), lasting, primaryUnfit, leaderless}, "connecting avoid:disk redirect"},
		{"unfit, and no Primary is named", []change{unfit(disk), lasting, noPrimary, leaderless}, "no_primary avoid:disk redirect"},

		{"an election", []change{leaderless, lasting}, "connecting"},
		{"cut off just now", append(cutOff, justNow), "connecting"},
		{"briefly cut off", cutOff, "connecting redirect"},
		{"cut off", append(cutOff, lasting), "connecting replace:cut_off redirect"},
		{"the elector has died", append(cutOff, lasting, lockStands), "connecting"},
		{"the cluster is down", append(cutOff, lasting, nobodyServes), "connecting"},
		{"stalled Primary", []change{primary, stalled}, "storage_away"},
		{"isolated Primary", []change{primary, stalled, unheard}, "storage_away cut-off"},
		{"stalled lone node", []change{alone, stalled, unheard}, "storage_away"},

		{"new", []change{isNew, leaderless}, "connecting"},
		{"never joined", []change{isNew, leaderless, lasting}, "connecting replace:never_joined"},
		{"first load", []change{isNew, leaderless, loading, lasting}, "loading"},
		{"first load stalls", []change{isNew, leaderless, loading, loadStalls, lasting}, "loading replace:never_joined"},
		{"first load fails", []change{isNew, leaderless, loading, loadFailed, lasting}, "loading replace:never_joined"},
		{"loading beside a Primary", []change{leaderless, loading, othersServe}, "loading redirect"},
	} {
		if got := summary(Assess(replica(c.changes...))); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// Whatever else is true, a disk that is needed stays, and so does the machine of a Primary that
// has peers, is heard, and is not stopping.
func TestWhatIsNeverReplaced(t *testing.T) {
	changes := []change{
		primary, lasting, leaderless, loading, clusterWorks, unheard, stopping, isNew,
		unfit(fitness.Disk), unfit(fitness.Bucket), degraded(fitness.Disk), degraded(fitness.Bucket),
		func(f *Facts) { f.DiskWait = diskHungAfter },
		func(f *Facts) { f.Releasable = false },
	}
	for mask := range 1 << len(changes) {
		f := replica()
		for i, c := range changes {
			if mask>>i&1 == 1 {
				c(f)
			}
		}
		stays := !f.Releasable || f.Named && f.Joined && f.Heard && !f.Stopping
		if a := Assess(f); stays && a.Replace.Code != "" {
			t.Fatalf("%+v: got %v, want the machine to stay", f, a.Replace)
		}
	}
}

func TestEligibilityNamesTheReason(t *testing.T) {
	advised := func(f *Facts) { f.DiskAdvice = "make room" }
	for want, f := range map[string]*Facts{
		"":                     replica(advised),
		"failure":              replica(advised, degraded(fitness.Bucket)),
		"failure; make room":   replica(advised, degraded(fitness.Disk)),
		"the node is stopping": replica(advised, degraded(fitness.Disk), stopping),
	} {
		if got := Assess(f).Electable.Reason; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestNoLeader(t *testing.T) {
	peers := func(all, waiting int) change { return func(f *Facts) { f.Peers, f.PeersWaiting = all, waiting } }
	for name, c := range map[string]struct {
		facts *Facts
		want  bool
	}{
		"with a Primary":           {replica(unheard), false},
		"for a moment":             {replica(leaderless, unheard, func(f *Facts) { f.LeaderlessFor-- }), false},
		"an elector is at work":    {replica(leaderless), false},
		"the elector is lost too":  {replica(leaderless, unheard, peers(2, 1)), false},
		"the last of two":          {replica(leaderless, unheard, peers(1, 0)), false},
		"a peer is just ahead":     {replica(leaderless, func(f *Facts) { f.PeersServed = time.Second }), false},
		"a peer stays ahead":       {replica(leaderless, func(f *Facts) { f.PeersServed = followWithin }), true},
		"alone without an elector": {replica(leaderless, unheard), true},
		"cut off":                  {replica(leaderless, unheard, peers(2, 0)), true},
		"two of five":              {replica(leaderless, unheard, peers(4, 1)), true},
		"the other of two works":   {replica(leaderless, unheard, peers(1, 0), clusterWorks), true},
		"without the bucket":       {replica(leaderless, unheard, peers(2, 1), func(f *Facts) { f.Unavailable = "down" }), true},
		"too few voters":           {replica(leaderless, func(f *Facts) { f.Shortage = "missing" }), true},
		"for too long":             {replica(leaderless, func(f *Facts) { f.LeaderlessFor = longestFailover }), true},
	} {
		if got := Assess(c.facts).NoLeader; got != c.want {
			t.Errorf("%s: NoLeader is %t, want %t", name, got, c.want)
		}
	}
}

func TestQuietLockIsAbandonedLater(t *testing.T) {
	for _, c := range []struct {
		quiet     bool
		unchanged time.Duration
		gone      bool
	}{{false, 8 * time.Second, true}, {true, 67 * time.Second, false}, {true, 68 * time.Second, true}} {
		f := &Facts{LeaderlessFor: time.Hour, SinceContact: time.Hour, Lock: Lock{Known: true, Holder: "e", Quiet: c.quiet, Unchanged: c.unchanged}}
		if advice := electorAdvice(f); strings.Contains(advice, "is gone") != c.gone {
			t.Errorf("%+v: the advice is %q", c, advice)
		}
	}
}

func TestNewNodeWaitsLongerForAQuietElector(t *testing.T) {
	for quiet, want := range map[bool]time.Duration{false: 30 * time.Second, true: 90 * time.Second} {
		if f := machineFault(&Facts{Lock: Lock{Quiet: quiet}}, findings.Readiness{}); f.Code != codeNeverJoined || f.after != want {
			t.Errorf("quiet: %t: got %s after %v, want never_joined after %v", quiet, f.Code, f.after, want)
		}
	}
}

func TestKnockIsNoRenewal(t *testing.T) {
	var r lockReads
	for _, c := range []struct {
		lock    leaderlock.Status
		renewed bool
	}{
		{leaderlock.Status{Info: objectstore.Info{Version: "1"}, Renewal: "a", Quiet: true}, false},
		{leaderlock.Status{Info: objectstore.Info{Version: "2"}, Renewal: "a"}, false},
		{leaderlock.Status{Info: objectstore.Info{Version: "3"}, Renewal: "b"}, true},
	} {
		if r.add(c.lock, nil); r.facts().Renewed != c.renewed {
			t.Errorf("after version %s: renewed is %t", c.lock.Version, !c.renewed)
		}
	}
}
