package server

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/settings"
	"github.com/netsy-io/netsy/pkg/config"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// settingsEvery is how often the Primary reads the recorded settings, which costs 0.07 USD a month
	// on S3. Other processes read them before they need them, and every settings.ReportEvery.
	settingsEvery = 15 * time.Second
	// absentAfter is how long the Primary keeps the report of a node that is no member. After a
	// restart of the whole cluster, the first node's file must not decide for all.
	absentAfter = 2 * time.Minute
)

// follower holds a process's view of the settings that its cluster records.
type follower struct {
	current atomic.Pointer[config.Cluster] // nil until the record has been read

	// turn serializes updates, and guards the fields below. Unlike with a mutex, waiting for it doesn't
	// stop the fake time of tests.
	turn chan struct{}
	init sync.Once

	self     policy.Process
	record   policy.Record
	founding bool // the process started before its cluster existed, and has not reported yet
}

func (f *follower) lock() (unlock func()) {
	f.init.Do(func() { f.turn = make(chan struct{}, 1) })
	f.turn <- struct{}{}
	return func() { <-f.turn }
}

// cluster returns the process's own settings, completed by those of its cluster.
func (d *process) cluster() *config.Cluster {
	if c := d.follower.current.Load(); c != nil {
		return c
	}
	return d.Cluster
}

// adoptSettings takes the record with which the process starts.
func (d *process) adoptSettings(role policy.Role, r policy.Record, founding bool) {
	self, conflicts := settings.Start(d.Process, role, r)
	for _, c := range conflicts {
		d.log.Warn("the cluster's settings conflict with this process's own, so it keeps those: "+c.Message,
			"event", logevent.SettingDoubtful, "setting", c.Fields[0])
	}
	self.Name = d.compactorID()
	if !d.scheduled {
		self.Health = d.BindHealth
	}
	self.WantsCopy = d.Cluster.Backup.Bucket != ""
	if role == policy.Elector {
		self.Address = d.AdvertiseElection
	}
	if d.WithElector {
		self.BuiltIn = append(self.BuiltIn, policy.Elector)
	}
	if d.WithCompactor {
		self.BuiltIn = append(self.BuiltIn, policy.Compactor)
	}
	self.Scheduled = d.scheduled
	if d.scheduled { // one report stands for all runs, whose host names may differ
		self.Name = "on a schedule"
	}
	f := &d.follower
	defer f.lock()()
	f.self, f.founding = self, founding
	d.follow(r)
}

// follow makes r the record in use. The caller must hold the follower's lock.
func (d *process) follow(r policy.Record) {
	f := &d.follower
	before, now := d.cluster(), settings.Follow(d.Cluster, f.self, r)
	for _, path := range config.SharedFields() {
		if before.Get(path) != now.Get(path) {
			d.log.Info("following the cluster's setting", "event", logevent.SettingFollowed,
				"setting", path, "value", now.Get(path), "instead_of", before.Get(path))
		}
	}
	f.record = r
	f.current.Store(now)
}

// syncSettings reports this process, lets the cluster files take effect, and follows the result.
// The optional function makes further changes first.
func (d *process) syncSettings(ctx context.Context, also func(*policy.Document)) (*policy.Document, error) {
	hazards := d.hazards.Check(ctx)
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	f := &d.follower
	defer f.lock()()
	f.self.Hazards = hazards
	if f.self.Role != policy.Node && time.Since(f.self.Seen) >= settings.ReportEvery {
		f.self.Seen = time.Now().UTC()
	}
	doc, err := policy.Update(ctx, d.store, func(doc *policy.Document) (err error) {
		if doc.Seq < f.record.Seq { // the bucket has lost the record
			doc.Seq, doc.Values, doc.Complete = f.record.Seq, f.record.Values, false
		}
		doc.Forget(func(p policy.Process) bool { return settings.Gone(p, time.Now()) })
		if also != nil {
			also(doc)
		}
		if d.TrustsBucket() { // names are unique, so one at another address is this process's predecessor
			doc.Forget(func(p policy.Process) bool { return p.String() == f.self.String() })
		}
		doc.Report(f.self)
		running := slices.DeleteFunc(slices.Clone(doc.Processes), func(p policy.Process) bool {
			return p.Scheduled && !f.self.Scheduled
		})
		doc.Record = settings.Settle(doc.Record, running, f.founding)
		if !doc.Complete && f.self.Role == policy.Node {
			doc.Complete, err = d.allNodesReport(ctx, doc)
		}
		doc.Awaited = settings.Await(doc, time.Now().UTC())
		return err
	})
	if err != nil {
		return nil, err
	}
	f.founding = false
	d.follow(doc.Record)
	return doc, nil
}

// allNodesReport reports whether every registered node has reported its settings.
func (d *process) allNodesReport(ctx context.Context, doc *policy.Document) (bool, error) {
	nodes, _, err := registry.New(d.store, d.Cluster.ClusterID).NewNodeList().Refresh(ctx)
	silent := func(n registry.Node) bool { return doc.Find(policy.Node, n.NodeID) == nil }
	return err == nil && !slices.ContainsFunc(nodes, silent), err
}

// followSettings keeps the process's report and settings current until ctx is done. n is nil unless
// the process is a node.
func (d *process) followSettings(ctx context.Context, n *node.Node) error {
	duties := primaryDuties{node: n}
	jobs := d.newJobMetrics(n)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for synced, failing := record.Epoch(0), false; ; {
		var changed <-chan struct{}
		var epoch record.Epoch
		if n != nil {
			changed, epoch = n.Changed(), n.ActiveEpoch()
		}
		if epoch <= synced { // a new Primary doesn't wait
			select {
			case <-ctx.Done():
				return nil
			case <-changed:
				continue
			case <-timer.C:
			}
		}
		synced = max(synced, epoch)
		jobs.readCopy(ctx, epoch) // first, so that a denied read is followed by proof that the bucket works
		doc, err := d.syncSettings(ctx, func(doc *policy.Document) { duties.forgetAbsent(doc, epoch) })
		if err == nil {
			jobs.update(doc, epoch)
			err = duties.mirror(ctx, doc.Record, epoch)
		}
		if err != nil && !failing && ctx.Err() == nil {
			d.log.Info("the cluster's settings can't be read or recorded; keeping the last known ones",
				"event", logevent.SettingsUnreachable, "error", err)
		}
		if failing = err != nil; failing || epoch > 0 {
			timer.Reset(settingsEvery)
		} else {
			timer.Reset(settings.ReportEvery)
		}
	}
}

// primaryDuties holds what only the Primary does for the settings. Its methods do nothing in epoch 0.
type primaryDuties struct {
	node   *node.Node
	absent map[string]time.Time // since when each node with a report has been no member

	mirroredIn record.Epoch
	mirrored   policy.Record
}

// forgetAbsent removes the reports of nodes that have left the cluster.
func (p *primaryDuties) forgetAbsent(doc *policy.Document, epoch record.Epoch) {
	before := p.absent
	p.absent = map[string]time.Time{}
	if epoch == 0 {
		return
	}
	members := p.node.ClusterState().GetMembers()
	doc.Forget(func(x policy.Process) bool {
		if x.Role != policy.Node || slices.ContainsFunc(members, func(m *pb.Member) bool { return m.NodeId == x.Name }) {
			return false
		}
		p.absent[x.Name] = cmp.Or(before[x.Name], time.Now())
		return time.Since(p.absent[x.Name]) >= absentAfter
	})
}

// mirror copies the record into cluster.json.
func (p *primaryDuties) mirror(ctx context.Context, r policy.Record, epoch record.Epoch) error {
	if epoch == 0 || (epoch == p.mirroredIn && r.Equal(p.mirrored)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	err := p.node.MirrorSettings(ctx, epoch, r.JSON())
	if err == nil {
		p.mirroredIn, p.mirrored = epoch, r
	}
	return err
}

// withdrawTimeout bounds the removal of a report, which would otherwise expire.
const withdrawTimeout = 2 * time.Second

// withdrawReport removes the report of an elector or a compactor that is stopping.
func (d *process) withdrawReport(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	f := &d.follower
	defer f.lock()()
	_, err := policy.Update(ctx, d.store, func(doc *policy.Document) error {
		doc.Forget(f.self.Is)
		return nil
	})
	if err != nil {
		d.log.Debug("this process's report stays until it expires", "error", err)
	}
}
