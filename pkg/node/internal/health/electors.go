package health

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Answered records an elector's answer to a heartbeat.
func (m *Monitor) Answered(verdict *pb.Verdict) {
	m.locked(func() { m.contact, m.verdict = time.Now(), verdict })
}

// Contact returns the time since an elector last answered, or since the start if none has. It also
// reports whether an elector has answered recently.
func (m *Monitor) Contact() (since time.Duration, recent bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.contact.IsZero() {
		return time.Since(m.started), false
	}
	since = time.Since(m.contact)
	return since, since < m.cfg.ContactTimeout
}

// hasJoined reports whether an elector has ever answered.
func (m *Monitor) hasJoined() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.contact.IsZero()
}

func (m *Monitor) lastVerdict() *pb.Verdict {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.verdict
}

// unfit returns the last verdict's entry for a node, or nil if the node is fit.
func (m *Monitor) unfit(nodeID string) *pb.Unfit {
	for _, u := range m.lastVerdict().GetUnfit() {
		if u.NodeId == nodeID {
			return u
		}
	}
	return nil
}

// LosesVote reports whether the last verdict found a node unfit to vote.
func (m *Monitor) LosesVote(nodeID string) bool {
	return fitness.Resource(m.unfit(nodeID).GetResource()).NeededToVote()
}

// WhyUnfit returns the reason why the last verdict lists a node, or "".
func (m *Monitor) WhyUnfit(nodeID string) string { return m.unfit(nodeID).GetReason() }

// askedToProbe reports whether the leading elector needs current readings of a resource.
func (m *Monitor) askedToProbe(r fitness.Resource) bool {
	_, recent := m.Contact()
	return recent && slices.Contains(m.lastVerdict().GetProbe(), string(r))
}

// Vitals returns the node's readings, for the elector to compare.
func (m *Monitor) Vitals() *pb.Vitals {
	unheard, _ := m.Contact()
	v := &pb.Vitals{
		Disk:         m.disk.Read(),
		Bucket:       m.bucketReading(),
		Links:        map[string]*pb.Reading{},
		Machines:     m.machines(),
		UnheardNanos: int64(unheard),
		Unfit:        m.unfit(m.cfg.NodeID),
	}
	m.locked(func() {
		if !m.servingSince.IsZero() {
			v.UptimeNanos = int64(time.Since(m.servingSince))
		}
	})
	for id, l := range m.links.Range {
		v.Links[id.(string)] = l.(*link).Read()
	}
	return v
}

// lockTimeout bounds a read of the electors' lock. With a slower bucket, no elector could keep it.
const lockTimeout = 5 * time.Second

// readLock reads the electors' lock if no elector is in contact.
func (m *Monitor) readLock(ctx context.Context) {
	if _, recent := m.Contact(); recent {
		m.locked(func() { m.lock = lockReads{} })
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	s, err := leaderlock.ReadStatus(ctx, m.cfg.Store, bucket.ElectorLockKey, m.cfg.ClusterID)
	m.locked(func() { m.lock.add(s, err) })
}

// lockReads accumulates the reads of the electors' lock.
type lockReads struct {
	last    Lock      // without Renewed
	renewal string    // the holder's last write
	since   time.Time // when that write was first read
	changed bool      // another was read before
}

func (r *lockReads) add(s leaderlock.Status, err error) {
	r.last = (Lock{Known: errors.Is(err, objectstore.ErrNotFound)})
	if err != nil {
		return
	}
	if s.Renewal != r.renewal {
		r.renewal, r.since, r.changed = s.Renewal, time.Now(), r.renewal != ""
	}
	r.last = Lock{
		Known:     true,
		Holder:    s.LeaderID,
		Serving:   s.Connectivity != nil && s.Connectivity.Serving,
		Quiet:     s.Quiet,
		Unchanged: time.Since(r.since),
	}
}

func (r *lockReads) facts() Lock {
	l := r.last
	l.Renewed = r.changed && !l.Quiet && time.Since(r.since) < leaderlock.DefaultTimeout
	return l
}
