package follow

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// observedTime dates another process's latest write by this one's clock, so that the two needn't agree.
type observedTime struct {
	stamp time.Time // in that write
	at    time.Time
}

// observe returns when this process first saw the given stamp. For the first stamp after its start, it has no such observation, and
// trusts the stamp if that lies in the past.
func (s *observedTime) observe(stamp, now time.Time) time.Time {
	switch {
	case s.at.IsZero() && stamp.Before(now):
		s.at = stamp
	case !stamp.Equal(s.stamp):
		s.at = now
	}
	s.stamp = stamp
	return s.at
}

// writerIsActive reports whether a spare must leave the writer in its place. held is for how long cluster.json has named that writer. A new
// writer gets time to report and to succeed. Otherwise followers that all fail would keep replacing each other, and each would load the
// whole bucket.
func writerIsActive(r etcdfollower.Report, writer string, held, interval time.Duration, now time.Time) bool {
	switch {
	case writer == "":
		return false
	case writer != r.Writer:
		return held < etcdfollower.Patience(interval)
	case r.Exited:
		return false
	case held < etcdfollower.Patience(r.Interval):
		return true
	}
	keepsFailing := r.Error != "" && r.Lags(now)
	return !r.Gone(now) && !keepsFailing
}

// leastPatience outlasts the pause between two reports of a writer with a very short interval.
const leastPatience = 3 * time.Second

// firstPatience returns how long a new follower waits before it replaces a silent or failing writer.
// After an outage of the bucket, a live writer looks just like that, and replacing it would discard
// the revisions in its spool. If the bucket has failed during the follower's own start, the writer gets the time that
// it has after any outage. Otherwise an outage may have just ended, and it gets time for two attempts.
func firstPatience(bucketFailed bool, interval time.Duration) time.Duration {
	if bucketFailed {
		return etcdfollower.Patience(interval)
	}
	return max(3*interval, leastPatience)
}

// becomeWriter makes this follower the writer, unless another one works.
func (f *Follower) becomeWriter(ctx context.Context) (registry.Cutover, error) {
	doc, err := f.readRecord(ctx)
	if err != nil {
		return doc, err
	}
	if checkWriter(doc, f.id) == nil {
		f.noteWriter(doc)
		return doc, nil
	}
	f.apply(eventNotWriter)
	f.closeWatch()
	last, err := etcdfollower.ReadReport(ctx, f.o.Store)
	if err != nil {
		return doc, err
	}
	now := time.Now()
	later := last.At.Add(max(last.Ahead, 0)) // of the writer's time and the store's
	last = last.WrittenAt(f.lastReport.observe(later, now))
	held := now.Sub(f.writerSince.observe(doc.Followed.Taken, now))
	if now.Before(f.patientUntil) {
		held = 0
	}
	f.noteSpare(last, doc)
	if err := checkOpen(doc); err != nil {
		return doc, err
	}
	isPredecessor := last.By == f.o.Name && !f.wasWriter
	if !isPredecessor && writerIsActive(last, doc.Followed.Writer, held, f.o.Interval, now) {
		return doc, errNotWriter
	}
	mine := doc
	mine.Followed.Writer, mine.Followed.Taken = f.id, now.UTC()
	if mine.Members, mine.Learners, err = f.members(ctx); err != nil { // this also keeps a follower that can't reach etcd from replacing the writer
		return doc, err
	}
	if err := registry.SwapCutover(ctx, f.o.Store, doc, mine); err != nil {
		return doc, err
	}
	f.o.Logger.Info("this follower now writes to the bucket", "event", logevent.EtcdFollowTurn)
	f.lastReport.at, f.writerSince.at = now, now
	f.noteWriter(mine)
	return mine, nil
}

// readRecord reads cluster.json, and first writes it again if it is lost.
func (f *Follower) readRecord(ctx context.Context) (registry.Cutover, error) {
	doc, lost, err := etcdfollower.ReadDocument(ctx, f.o.Store)
	switch {
	case err != nil:
		return doc.Cutover, err
	case doc.Kind == registry.KindAbsent: // the writer's next report has a copy
		return doc.Cutover, errNoRecord
	case !lost:
		return doc.Cutover, nil
	}
	if err := registry.RestoreFollowed(ctx, f.o.Store, doc.Cutover); err != nil {
		return doc.Cutover, err
	}
	f.o.Logger.Warn("an object was lost, and is written again",
		"event", logevent.EtcdFollowRepaired, "key", registry.ClusterKey)
	return registry.ReadCutover(ctx, f.o.Store)
}

func (f *Follower) mayWrite(ctx context.Context) error {
	doc, err := registry.ReadCutover(ctx, f.o.Store)
	if err != nil {
		return err
	}
	return checkWriter(doc, f.id)
}

// update changes cluster.json, provided that it names this follower.
func (f *Follower) update(ctx context.Context, change func(*registry.Cutover)) error {
	f.updating.Lock()
	defer f.updating.Unlock()
	doc, err := registry.ReadCutover(ctx, f.o.Store)
	if err != nil {
		return err
	}
	if err := checkWriter(doc, f.id); err != nil {
		return err
	}
	changed := doc
	change(&changed)
	if err := registry.SwapCutover(ctx, f.o.Store, doc, changed); err != nil {
		return err
	}
	f.note(func(r *etcdfollower.Report) { r.Record = changed })
	signal(f.reportDue)
	return nil
}

// members lists etcd's members, for the commands that an export prints, and for the nodes that will take their ports.
func (f *Follower) members(ctx context.Context) (voters, learners []registry.Member, err error) {
	list, err := pb.NewClusterClient(f.o.Etcd).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return nil, nil, fmt.Errorf("listing etcd's members: %w", err)
	}
	if isProxy(list) {
		return nil, nil, errProxy
	}
	for _, m := range list.Members {
		switch recorded := (registry.Member{Name: m.Name, PeerURLs: m.PeerURLs, ID: m.ID}); {
		case m.Name == "": // it has not started
		case m.IsLearner:
			learners = append(learners, recorded)
		default:
			voters = append(voters, recorded)
		}
	}
	return voters, learners, nil
}
