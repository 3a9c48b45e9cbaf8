package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/internal/cluster/resync"
	"github.com/netsy-io/netsy/internal/fitness"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

const (
	// keepEvery is the interval between updates of /keepz. An update sends requests only while the node has a problem.
	keepEvery = 2 * time.Second
	// replaceAfter is how long a fault must last before the node asks for its machine to be replaced. That leaves time
	// for an elector to find a new node, and for the larger side of a partition to elect a Primary.
	replaceAfter = 30 * time.Second
)

// The codes of /keepz that /readyz doesn't have.
const (
	codeCutOff      Code = "cut_off"
	codeNeverJoined Code = "never_joined"
)

var unfitCodes = map[fitness.Resource]Code{fitness.Disk: CodeDisk, fitness.Bucket: CodeStorage, fitness.Network: codeCutOff}

// machineFault is a reason to replace the machine. The zero value means no fault.
type machineFault struct {
	Readied
	after time.Duration // how long the fault must last before the machine is replaced

	byVerdict   bool // the fault was found by comparison with other machines
	lastMachine bool // no better machine is known to stay
}

// replacementProbe computes the result of /keepz in the background, so that the handler waits for neither the disk nor
// the bucket.
type replacementProbe struct {
	replace        atomic.Pointer[Readied] // the reason to replace the machine, or nil
	peersAreBetter atomic.Bool             // see Node.route

	// The remaining fields are owned by run's goroutine.
	joined  bool                // the node has taken part in the cluster with this disk
	lock    objectstore.Version // the last seen version of the electors' lock
	renewed time.Time           // when the lock's version was last seen to change
}

// run asks for a replacement while the machine has a lasting fault and its disk may be deleted, until ctx ends.
func (k *replacementProbe) run(ctx context.Context, fault func(context.Context) machineFault, checkRelease func(context.Context) error) {
	defer k.replace.Store(nil) // from here on, the exit status tells whether the disk may be deleted
	for faultless := time.Now(); wait.For(ctx, keepEvery) == nil; {
		var why *Readied
		switch f := fault(ctx); {
		case f.Code == "":
			faultless = time.Now()
		case time.Since(faultless) >= f.after && !f.lastMachine && checkRelease(ctx) == nil:
			why = &f.Readied
		}
		k.replace.Store(why)
	}
}

// startReplacementProbe keeps the result of /keepz up to date until the returned function is called.
func (n *Node) startReplacementProbe() (stop func()) {
	n.replacement.joined = n.mvcc.ElectionState().Promised > 0
	checker := n.monitor.newChecker()
	release := resync.Release{CheckBucket: func(ctx context.Context) error { return n.monitor.loadable(ctx, checker) }}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	fault := func(ctx context.Context) machineFault {
		f := n.machineFault(ctx)
		n.compareWithPeers(f)
		f.lastMachine = f.byVerdict && !n.primaryStays()
		return f
	}
	checkRelease := func(ctx context.Context) error {
		release.Fit = nil
		if n.vitals.unfit(n.o.NodeID).GetResource() == string(fitness.Bucket) && n.recentContact() {
			release.Fit = func(id string) bool { return n.vitals.unfit(id) == nil }
		}
		return n.healer.CheckRelease(ctx, release)
	}
	wg.Go(func() { n.replacement.run(ctx, fault, checkRelease) })
	return func() { cancel(); wg.Wait() }
}

// primaryStays reports whether another machine is the Primary, which never asks to be replaced.
func (n *Node) primaryStays() bool {
	id := n.ClusterState().Primary.GetNodeId()
	return id != "" && id != n.o.NodeID && (n.vitals.unfit(id) == nil || n.vitals.reportsActive(id))
}

// machineFault returns why a new machine would do better than this one. The leading elector judges the fitness.
func (n *Node) machineFault(ctx context.Context) machineFault {
	k, ready, heard := &n.replacement, n.Readiness(), n.recentContact()
	k.joined = k.joined || n.state.HasLeader()
	if heard {
		k.lock, k.renewed = "", time.Time{}
	}
	switch unfit := n.vitals.unfit(n.o.NodeID); {
	case n.state.isStopping(): // a stopping node reports through its exit status, unless the process can't exit
		if n.vitals.disk.Running() >= diskHungAfter {
			return machineFault{Readied: Readied{Code: CodeDisk, Reason: "the node can't finish shutting down, because its disk hangs"}}
		}
	case ready.Code == CodeDisk && (heard && unfit != nil || n.alone()): // a lone node has no peer to be compared with
		return machineFault{Readied: Readied{Code: CodeDisk, Reason: ready.Reason}, byVerdict: !n.alone()}
	case heard && unfit != nil:
		return machineFault{Readied: Readied{Code: unfitCodes[fitness.Resource(unfit.Resource)], Reason: unfit.Reason}, after: replaceAfter, byVerdict: true}
	case !heard && k.clusterWorks(ctx, &n.o): // the elector considers a silent node unfit, but can't notify it
		return machineFault{Readied: Readied{Code: codeCutOff, Reason: "the cluster works without this node, which the leading elector can't reach"}, after: replaceAfter}
	case !k.joined && (!n.loading.Load() || n.healer.LoadFailed()): // the first load has no time limit
		return machineFault{Readied: Readied{Code: codeNeverJoined, Reason: "this node has never joined the cluster: " + ready.Reason}, after: replaceAfter}
	}
	return machineFault{}
}

// clusterWorks reports whether an elector is renewing its lock, and the lock reports an active Primary.
func (k *replacementProbe) clusterWorks(ctx context.Context, o *Options) bool {
	ctx, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	lock, err := leaderlock.ReadStatus(ctx, o.Store, bucket.ElectorLockKey, o.ClusterID)
	if err != nil {
		return false
	}
	if k.lock != "" && lock.Version != k.lock { // one read proves nothing: the elector may have just died
		k.renewed = time.Now()
	}
	k.lock = lock.Version
	return lock.Connectivity != nil && lock.Connectivity.Serving && time.Since(k.renewed) < leaderlock.DefaultTimeout
}
