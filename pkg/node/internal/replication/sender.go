package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// send is the stream's sender goroutine. It keeps the replica up to date, and sends a message at least every heartbeat
// interval.
func (s *stream) send() error {
	interval := s.feed.cfg.HeartbeatInterval
	beat := time.NewTimer(wait.UntilTick(interval))
	defer beat.Stop()
	for {
		w := s.nextWork()
		var err error
		switch {
		case len(w.batches) > 0:
			err = s.fromRing(w)
		case w.upTo > 0:
			err = s.fromStore(w.after, w.upTo)
		case w.news:
			err = s.append(nil, w.after)
		default:
			select {
			case <-s.ctx.Done():
				return context.Cause(s.ctx)
			case <-s.wake:
				continue
			case <-beat.C:
				err = s.append(nil, w.after)
			}
		}
		if err != nil {
			return err
		}
		beat.Reset(wait.UntilTick(interval))
	}
}

// work describes a sender's next step. The sender checks the fields batches, upTo and news in that order, and acts on
// the first field that is set.
type work struct {
	after   record.Revision // the last revision already sent
	batches []*batch        // send these batches from the ring
	upTo    record.Revision // send records from the store, up to this revision
	news    bool            // send only the changed metadata
}

func (s *stream) nextWork() work {
	f := s.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	w := work{after: s.state.sent, news: s.noted != f.noteLocked()}
	if w.after >= f.last {
		return w
	}
	if w.batches = f.ring.after(w.after, maxAppend); w.batches != nil {
		return w
	}
	w.upTo = f.last
	if oldest := f.ring.oldest(); oldest > 0 {
		w.upTo = oldest - 1
	}
	return w
}

func (f *Feed) noteLocked() note {
	return note{committed: f.committed, compaction: f.compaction, round: f.round, query: f.query, writesWait: f.writesWait}
}

func (s *stream) fromRing(w work) error {
	s.feed.cfg.Metrics.sentRing.Inc()
	return s.append(gather(w.batches, w.after, maxAppend))
}

// errGone means that some of the records to send have been purged.
var errGone = errors.New("replication: records are gone from the store")

// errOversized means that an import or an earlier version created a revision that no message can hold. It predates this
// epoch, so the replica can load it from the bucket.
var errOversized = errors.New("replication: a revision is too large for a message")

// fromStore sends the revisions in (after, upTo], which are no longer in the ring. It checks that
// none of their records has been purged.
func (s *stream) fromStore(after, upTo record.Revision) error {
	err := readMessages(s.ctx, s.feed.cfg.Store, after, upTo, func(recs [][]byte, last record.Revision) error {
		// Check after reading, to detect a purge that ran concurrently.
		if s.feed.behind(s.sent()) {
			return errGone
		}
		s.feed.cfg.Metrics.sentStore.Inc()
		return s.append(recs, last)
	})
	if errors.Is(err, errGone) || errors.Is(err, errOversized) {
		return s.sendBehind()
	}
	if err != nil {
		return fmt.Errorf("replication: sending revisions %d to %d: %w", after+1, upTo, err)
	}
	return nil
}

// readMessages reads the revisions in (after, upTo], and calls send with the records of each message
// and their last revision. It returns errGone at a gap.
func readMessages(ctx context.Context, st *mvcc.Store, after, upTo record.Revision, send func([][]byte, record.Revision) error) error {
	var out outgoing
	var c compressor
	seen := record.Place{Revision: after}
	err := st.Records(ctx, after+1, upTo, func(r *record.Record) error {
		if !r.Place().Follows(seen) {
			return errGone
		}
		seen = r.Place()
		out.add(c.encode(r.Revision, datafile.AppendRecord(make([]byte, 0, r.Size()+recordOverhead), r)))
		if out.overfull(maxAppend) {
			return send(out.cut())
		}
		if out.size > limit.Revision {
			return errOversized
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case seen.Revision != upTo:
		return errGone
	}
	return send(out.msgs, out.last)
}

func (s *stream) sent() record.Revision {
	s.feed.mu.Lock()
	defer s.feed.mu.Unlock()
	return s.state.sent
}

// append sends recs with the current metadata. The argument last is the final revision in recs. It updates the stream
// state before it sends, so that an ack that arrives immediately passes validation.
func (s *stream) append(recs [][]byte, last record.Revision) error {
	f := s.feed
	f.mu.Lock()
	n := f.noteLocked()
	s.noted, s.state.sent, s.state.round = n, last, n.round
	s.state.asked = max(s.state.asked, n.query.number)
	logged := f.logged
	f.mu.Unlock()
	return s.rpc.Send(&peerpb.FollowResponse{Message: &peerpb.FollowResponse_Append{Append: &peerpb.Append{
		Records: recs, CommittedRevision: int64(n.committed), CompactionRevision: int64(n.compaction), Round: n.round, Logged: logged,
		CompactionQuestion: n.query.message(), WritesWait: n.writesWait,
		Quota: f.cfg.QuotaUse().Message(),
	}}})
}
