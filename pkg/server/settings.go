package server

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/version"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/config"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// settingsEvery is how often the Primary reads the recorded settings, which costs 0.07 USD a month
	// on S3. Other processes read them before they need them, and every settings.ReportEvery.
	settingsEvery = 15 * time.Second
	// absentAfter is how long the Primary keeps the reported settings of a node that is not a member. After a restart of the
	// whole cluster, the first node is briefly the only member. Without the others' reports, its cluster file alone would decide
	// the cluster's settings.
	absentAfter = 2 * time.Minute
)

// settingsSync keeps a process and the settings that its cluster records in step: it reports the process's own settings, and follows
// the recorded ones.
type settingsSync struct {
	own     *config.Process
	log     hclog.Logger
	metrics *prometheus.Registry
	store   func() objectstore.Store // the process replaces its store when it opens the keyring
	hazards *expiry.Monitor

	current atomic.Pointer[config.Cluster] // nil until the record has been read

	// turn is a lock that guards the fields below, and is held during requests to the bucket. It is a channel because
	// testing/synctest doesn't advance its clock while a goroutine waits for a mutex.
	turn chan struct{}

	self     settings.Process
	record   settings.Record
	founding bool // the process started before its cluster existed, and has not reported yet
}

func newSettingsSync(own *config.Process, log hclog.Logger, metrics *prometheus.Registry, store func() objectstore.Store) *settingsSync {
	return &settingsSync{own: own, log: log, metrics: metrics, store: store, turn: make(chan struct{}, 1)}
}

func (s *settingsSync) lock() (unlock func()) {
	s.turn <- struct{}{}
	return func() { <-s.turn }
}

// cluster returns the process's own settings, completed by those of its cluster.
func (s *settingsSync) cluster() *config.Cluster { return cmp.Or(s.current.Load(), s.own.Cluster) }

// recorded returns the process's report, and the record in use.
func (s *settingsSync) recorded() (settings.Process, settings.Record) {
	defer s.lock()()
	return s.self, s.record
}

// adoptSettings takes the record with which the process starts.
func (proc *process) adoptSettings(role presence.Role, r settings.Record, founding bool) {
	self, conflicts := settings.Start(proc.Process, role, r)
	for _, c := range conflicts {
		proc.log.Warn("the cluster's settings conflict with this process's own, so it keeps those: "+c.Message,
			"event", logevent.SettingDoubtful, "setting", c.Fields[0])
	}
	self.Name = proc.compactorID()
	if !proc.scheduled {
		self.Health = proc.BindHealth
	}
	self.WantsCopy = proc.Cluster.Backup.Bucket != ""
	if role != presence.Node {
		self.Version = version.String()
	}
	if role == presence.Elector {
		self.Address = proc.AdvertiseElection
	}
	if proc.WithElector {
		self.BuiltIn = append(self.BuiltIn, presence.Elector)
	}
	if proc.WithCompactor {
		self.BuiltIn = append(self.BuiltIn, presence.Compactor)
	}
	self.Scheduled = proc.scheduled
	if proc.scheduled { // one report stands for all runs, whose host names may differ
		self.Name = "on a schedule"
	}
	proc.settings.adopt(self, r, founding)
}

func (s *settingsSync) adopt(self settings.Process, r settings.Record, founding bool) {
	defer s.lock()()
	s.self, s.founding = self, founding
	s.useRecordLocked(r)
}

// useRecordLocked makes r the record in use. The caller must hold the lock.
func (s *settingsSync) useRecordLocked(r settings.Record) {
	before, now := s.cluster(), settings.Follow(s.own.Cluster, s.self, r)
	for _, path := range config.SharedFields() {
		if before.Get(path) != now.Get(path) {
			s.log.Info("following the cluster's setting", "event", logevent.SettingFollowed,
				"setting", path, "value", now.Get(path), "instead_of", before.Get(path))
		}
	}
	s.record = r
	s.current.Store(now)
}

// sync updates the settings document in the bucket. It stores this process's report, recomputes the cluster's settings from
// the cluster files that the running processes have reported, and then uses the result. also may be nil, or make further changes
// to the document first.
func (s *settingsSync) sync(ctx context.Context, also func(*settings.Document)) (*settings.Document, error) {
	hazards := s.hazards.Check(ctx)
	ctx, cancel := context.WithTimeout(ctx, bucketTimeout)
	defer cancel()
	defer s.lock()()
	s.self.Hazards = hazards
	if s.self.Role != presence.Node && time.Since(s.self.Seen) >= settings.ReportEvery {
		s.self.Seen = time.Now().UTC()
	}
	doc, err := settings.Update(ctx, s.store(), func(doc *settings.Document) (err error) {
		if doc.Seq < s.record.Seq { // the bucket has lost the record
			doc.Seq, doc.Values, doc.Complete = s.record.Seq, s.record.Values, false
		}
		doc.Forget(func(p settings.Process) bool { return settings.Gone(p, time.Now()) })
		if also != nil {
			also(doc)
		}
		if s.own.TrustsBucket() { // names are unique, so one at another address is this process's predecessor
			doc.Forget(func(p settings.Process) bool { return p.String() == s.self.String() })
		}
		doc.Report(s.self)
		running := slices.DeleteFunc(slices.Clone(doc.Processes), func(p settings.Process) bool {
			return p.Scheduled && !s.self.Scheduled
		})
		doc.Record = settings.Settle(doc.Record, running, s.founding)
		if !doc.Complete && s.self.Role == presence.Node {
			doc.Complete, err = s.allNodesReport(ctx, doc)
		}
		doc.Awaited = settings.Await(doc, time.Now().UTC())
		return err
	})
	if err != nil {
		return nil, err
	}
	s.founding = false
	s.useRecordLocked(doc.Record)
	return doc, nil
}

// allNodesReport reports whether every registered node has reported its settings.
func (s *settingsSync) allNodesReport(ctx context.Context, doc *settings.Document) (bool, error) {
	nodes, _, err := registry.New(s.store(), s.own.Cluster.ClusterID).NewNodeList().Refresh(ctx)
	silent := func(n registry.Node) bool { return doc.Find(presence.Node, n.NodeID) == nil }
	return err == nil && !slices.ContainsFunc(nodes, silent), err
}

// run keeps the process's report and settings current until ctx is done. n is nil unless
// the process is a node.
func (s *settingsSync) run(ctx context.Context, n *node.Node) error {
	duties := primaryDuties{node: n}
	jobs := s.newJobMetrics(n)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for synced, failing := record.Epoch(0), false; ; {
		var changed <-chan struct{}
		var epoch record.Epoch
		if n != nil {
			changed, epoch = n.Changed(), n.ActiveEpoch()
		}
		if epoch <= synced { // a node that has just become Primary skips the wait
			select {
			case <-ctx.Done():
				return nil
			case <-changed:
				continue
			case <-timer.C:
			}
		}
		synced = max(synced, epoch)
		jobs.readCopy(ctx, epoch) // first: if this read is denied, the successful request below keeps the bucket from counting as unavailable
		doc, err := s.sync(ctx, func(doc *settings.Document) { duties.forgetAbsent(doc, epoch) })
		if err == nil {
			jobs.update(doc, epoch)
			err = duties.mirror(ctx, doc.Record, epoch)
		}
		if err != nil && !failing && ctx.Err() == nil {
			s.log.Info("the cluster's settings can't be read or recorded; keeping the last known ones",
				"event", logevent.SettingsUnreachable, "error", err)
		}
		failing = err != nil
		if failing || epoch > 0 {
			timer.Reset(settingsEvery)
		} else {
			timer.Reset(settings.ReportEvery)
		}
	}
}

// primaryDuties holds what only the Primary does for the settings. Its methods take the epoch in which this
// node is Primary. That is 0 on any other process, and they then do nothing.
type primaryDuties struct {
	node   *node.Node
	absent map[string]time.Time // since when each node with a report has been no member

	mirroredIn record.Epoch
	mirrored   settings.Record
}

// forgetAbsent removes the reports of nodes that have left the cluster.
func (p *primaryDuties) forgetAbsent(doc *settings.Document, epoch record.Epoch) {
	before := p.absent
	p.absent = map[string]time.Time{}
	if epoch == 0 { // this node is not Primary
		return
	}
	members := p.node.ClusterState().GetMembers()
	doc.Forget(func(x settings.Process) bool {
		if x.Role != presence.Node || slices.ContainsFunc(members, func(m *pb.Member) bool { return m.NodeId == x.Name }) {
			return false
		}
		p.absent[x.Name] = cmp.Or(before[x.Name], time.Now())
		return time.Since(p.absent[x.Name]) >= absentAfter
	})
}

// mirror copies the record into cluster.json.
func (p *primaryDuties) mirror(ctx context.Context, r settings.Record, epoch record.Epoch) error {
	isPrimary := epoch != 0
	isMirrored := epoch == p.mirroredIn && r.Equal(p.mirrored)
	if !isPrimary || isMirrored {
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

// withdrawTimeout is short, because a report that can't be removed expires by itself.
const withdrawTimeout = 2 * time.Second

// withdrawReport removes the report of an elector or a compactor that is stopping.
func (s *settingsSync) withdrawReport(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	defer s.lock()()
	_, err := settings.Update(ctx, s.store(), func(doc *settings.Document) error {
		doc.Forget(s.self.Is)
		return nil
	})
	if err != nil {
		s.log.Debug("this process's report stays until it expires", "error", err)
	}
}
