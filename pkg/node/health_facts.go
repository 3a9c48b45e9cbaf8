package node

import (
	"context"
	"sync"
	"time"

	grpchealth "google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/node/internal/health"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/node/resync"
)

// healthSource implements health.Node.
type healthSource struct {
	peerNode
	checkBucket func(context.Context) error // see resync.Release
}

func newHealth(n *Node) *health.Monitor {
	checker := sync.OnceValue(func() *scrub.Checker { return n.repairer.newChecker() }) // it keeps its progress from one check to the next
	loadable := func(ctx context.Context) error { return n.repairer.loadable(ctx, checker()) }
	return health.New(health.Config{
		Node:            healthSource{peerNode{n}, loadable},
		ClusterID:       n.o.ClusterID,
		NodeID:          n.o.NodeID,
		DataDir:         n.o.DataDir,
		ContactTimeout:  3 * n.o.Settings().HeartbeatInterval,
		Store:           n.o.Store,
		Reach:           n.o.Reach,
		Dialer:          n.o.Network.Peers,
		BeforeDiskWrite: n.o.Testing.BeforeDiskWrite,
		Logger:          n.log,
	})
}

func (w healthSource) Observe(f *health.Facts) {
	n := w.n
	f.Failure, f.Expired, f.Certificate = n.fatal(), n.o.Network.CheckExpiry(), n.o.Network.CheckCertificate()
	f.Starting, f.Addresses = !n.state.started(), n.o.Network.AdvertisePeer
	f.Stopping, f.HandsOver = n.state.ending()

	load := n.meters.loading.Status()
	f.Tail, f.LoadFailed = n.mvcc.Tail(), n.healer.LoadFailed()
	f.Loading, f.Loaded, f.LoadIdle = n.loader.loading.Load(), load.Detail, load.Idle
	if mismatch := n.witness.Mismatch(); mismatch != nil {
		f.Mismatch, f.MismatchStops = mismatch.Error(), mismatch.Kind.StopsNode()
	}

	cs := n.ClusterState()
	f.Primary, f.Objection, f.Shortage = cs.Primary.GetNodeId(), cs.Objection, cs.Shortage
	if short := n.belowFloor.Load(); short != nil {
		f.Objection = short.Error()
	}
	f.Named = f.Primary == n.o.NodeID
	f.LostDisk = f.Named && cs.Primary.GetIncarnation() != n.Incarnation()
	f.Alone, f.Quota, f.Role = n.alone(), n.quotaUse(), n.state.currentRole()
	if since := n.state.leaderlessSince(); since.IsZero() {
		f.HasLeader = true
	} else {
		f.LeaderlessFor = time.Since(since)
	}

	if term, _ := n.state.current(); term != nil {
		observeTerm(f, term)
	} else {
		f.Told = n.state.writesWait()
	}
}

func observeTerm(f *health.Facts, term *primary.Term) {
	switch mode, _, _ := term.Status(); {
	case term.Full():
		f.Commits = health.Refuses
	case term.FlushesImmediately():
		f.Commits = health.ByLog
	case mode == registry.ModeLocal:
		f.Commits = health.ByDisk
	default:
		f.Commits = health.ByVoters
	}
	f.DiskFull, f.Busy = term.DiskFull(), term.Busy()
	f.Stalled, f.UploadWait, f.SlowUplink = term.Stalled(), term.UploadWait(), term.PacedRate()
	f.UnloggedFor = term.Unflushed().Age
	if left, ok := term.TimeLeft(); ok {
		f.BacklogAge, f.TimeLeft = f.UnloggedFor, left
	}
}

func (w healthSource) Wake() { w.n.state.wake() }

func (w healthSource) Peers() map[string]string {
	cs, peers := w.n.ClusterState(), map[string]string{}
	for _, m := range cs.Members {
		if address, ok := peerAddress(cs, m.NodeId); ok && m.NodeId != w.n.o.NodeID {
			peers[m.NodeId] = address
		}
	}
	return peers
}

func (w healthSource) AwaitWrite() { w.n.mvcc.AwaitWrite() }

func (w healthSource) CheckDisk(ctx context.Context) error {
	err := w.n.mvcc.CheckDisk(ctx)
	if storeUnusable(err) { // the disk fault has made the store unusable
		w.n.storeFailed(err)
	}
	if disklog.IsFull(err) {
		signal(w.n.diskFull)
	}
	return err
}

func (w healthSource) CheckRelease(ctx context.Context, fit func(nodeID string) bool) error {
	return w.n.healer.CheckRelease(ctx, resync.Release{CheckBucket: w.checkBucket, Fit: fit})
}

// publishHealth passes the node's health on to gRPC's health service, the clients and the replicas,
// until the returned function is called.
func (n *Node) publishHealth(serving context.Context, service *grpchealth.Server) (stop func()) {
	publish := func(a *health.Assessment) {
		if serving.Err() != nil {
			service.Shutdown()
			return
		}
		says := healthpb.HealthCheckResponse_NOT_SERVING
		if a.Ready.OK() {
			says = healthpb.HealthCheckResponse_SERVING
		}
		service.SetServingStatus("", says)
		if a.NoLeader {
			n.state.giveUpOnLeader()
		}
		if term, _ := n.state.current(); term != nil {
			term.Feed().WritesWait(validText(a.WritesWait()))
			n.state.setCutOff(term, a.CutOff)
			term.TenantUse() // updates the metrics
		}
	}
	joined := n.mvcc.ElectionState().Promised > 0
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { n.health.Run(ctx, joined, publish) })
	return func() { cancel(); wg.Wait() }
}

// recentContact reports whether an elector has answered a heartbeat recently.
func (n *Node) recentContact() bool {
	_, recent := n.health.Contact()
	return recent
}
