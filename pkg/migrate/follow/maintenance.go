package follow

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	compareEvery = 24 * time.Hour
	retryPasses  = 12 // the passes to wait after a failed comparison, because each attempt reads all of etcd
)

// maintenance is the writer's work beside copying, which users know as its upkeep. It has a goroutine of its own.
type maintenance struct {
	*Follower
	checker    *scrub.Checker
	oddMember  error // how etcd's members differed when they were last compared, or nil
	compareErr error
	retryAt    time.Time
}

func (f *Follower) runMaintenance(ctx context.Context) {
	m := maintenance{Follower: f, checker: f.newChecker()}
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.becameWriter: // the first pass is minutes away, and until then status would call any member's data healthy
			if err := m.compareMembers(ctx); err != nil {
				f.noteUpkeep(err)
			}
			continue
		case <-time.After(f.o.UpkeepInterval):
		}
		if r := f.Report(); r.Writer != f.id || r.Damaged {
			continue
		}
		err := m.pass(ctx)
		switch {
		case ctx.Err() != nil, errors.Is(err, errNotWriter):
		case stopsCopying(err):
			select {
			case f.maintenanceErrs <- err:
			case <-ctx.Done():
			}
		default:
			f.noteUpkeep(err)
		}
	}
}

// stopsCopying reports whether copying must not go on after an error of the maintenance.
func stopsCopying(err error) bool { return errors.Is(err, errDamaged) || errors.Is(err, ErrDiverged) }

// pass always checks the bucket. It compares and compacts only if etcd was recently seen with the same history on all
// members, so that retention can't delete the last good backup of an etcd that is lost, restored or corrupt.
func (m *maintenance) pass(ctx context.Context) error {
	checkErr := checkRestorable(ctx, m.checker, m.o.Store, m.Report().Revision)
	if stopsCopying(checkErr) || !m.etcdIsConfirmed() {
		return errors.Join(checkErr, m.oddMember)
	}
	membersErr := m.renewMembers(ctx)
	if err := m.compareMembers(ctx); err != nil {
		return errors.Join(checkErr, membersErr, err)
	}
	compareErr := m.compareIfDue(ctx)
	if stopsCopying(compareErr) {
		return compareErr
	}
	return errors.Join(checkErr, membersErr, compareErr, m.compact(ctx))
}

// compareMembers returns an error from when etcd's members are seen to differ, until they are seen to agree. The follower
// copies from one member, and may therefore lack writes that the others serve.
func (m *maintenance) compareMembers(ctx context.Context) error {
	switch err := m.o.Etcd.CheckRevisions(ctx); {
	case err == nil:
		m.oddMember = nil
	case errors.Is(err, remote.ErrMembersDiffer) && m.oddMember == nil: // the first message stays, so that it is logged once
		m.oddMember = fmt.Errorf("the bucket may have the wrong data, because %w", err)
	}
	return m.oddMember
}

func (m *maintenance) renewMembers(ctx context.Context) error {
	voters, learners, err := m.members(ctx)
	known := m.Report().Record
	if err != nil || (reflect.DeepEqual(voters, known.Members) && reflect.DeepEqual(learners, known.Learners)) {
		return err
	}
	return m.update(ctx, func(doc *registry.Cutover) { doc.Members, doc.Learners = voters, learners })
}

// compareIfDue compares daily, and after a change of users. It returns the last attempt's error.
func (m *maintenance) compareIfDue(ctx context.Context) error {
	r := m.Report()
	if !m.caughtUp.Load() || r.Lags(time.Now()) {
		return m.compareErr
	}
	version, err := askAuthVersion(ctx, m.o.Etcd)
	if err != nil {
		return err
	}
	mustRead := m.noteUsers(func(k *knownUsers) { k.inEtcd = version }).mustRead()
	isDue := mustRead || m.compareErr != nil || time.Since(r.Compared) > compareEvery
	if !isDue || time.Now().Before(m.retryAt) {
		return m.compareErr
	}
	switch err := m.compare(ctx, version); {
	case stopsCopying(err), errors.Is(err, errNotWriter):
		return err
	case errors.As(err, new(*snapshotLimitError)):
	case err != nil:
		m.compareErr = fmt.Errorf("comparing with etcd: %w", err)
		m.retryAt = time.Now().Add(retryPasses * m.o.UpkeepInterval)
	default:
		m.compareErr = nil
	}
	return m.compareErr
}

func (m *maintenance) compare(ctx context.Context, version authVersion) error {
	stored := m.Report().Revision
	file, plan, err := m.snapshotEtcd(ctx, forComparison)
	if err != nil {
		return err
	}
	defer file.Close()
	if plan.Revision < stored {
		return &behindError{plan.Revision, stored}
	}
	if err := m.compareKeys(ctx, file, plan.Revision); err != nil {
		return err
	}
	users, err := readUsers(ctx, file, version)
	if err != nil {
		return err
	}
	m.noteUsers(func(k *knownUsers) { k.inEtcd, k.read = users.version, users })
	return m.update(ctx, func(*registry.Cutover) {}) // rewrite cluster.json, so that a lifecycle rule that deletes old objects spares it
}

// compareKeys reads the bucket as an export would.
func (m *maintenance) compareKeys(ctx context.Context, file *etcdsnap.File, at record.Revision) error {
	for giveUp := time.Now().Add(etcdfollower.Patience(m.o.Interval)); m.Report().Revision < at; {
		if time.Now().After(giveUp) {
			return fmt.Errorf("the bucket has not reached revision %d", at)
		}
		if err := wait.For(ctx, m.o.Interval); err != nil {
			return err
		}
	}
	s, err := loadStateAt(ctx, replay.Source{Store: m.o.Store}, at)
	if errors.Is(err, replay.ErrUnreachable) {
		m.checker = m.newChecker() // the old checker would skip objects that it has verified, and one of those may have been corrupted since
		return errors.Join(err, checkRestorable(ctx, m.checker, m.o.Store, at))
	}
	if err != nil {
		return err
	}
	if err := s.checkEquals(ctx, file); err != nil {
		return err
	}
	m.o.Logger.Info("the bucket equals etcd", "event", logevent.EtcdFollowCompared, "revision", at, "keys", len(s.keys))
	m.note(func(r *etcdfollower.Report) { r.Compared = time.Now().UTC() })
	return nil
}

// compact makes a pass of the compactor, unless following has ended. The pass needs no lock, because followers take turns.
func (m *maintenance) compact(ctx context.Context) error {
	compacted, err := remote.Compacted(ctx, m.o.Etcd)
	if err != nil {
		return err
	}
	doc, err := registry.ReadCutover(ctx, m.o.Store)
	if err != nil || !doc.Follows() || doc.Followed.Stopped != "" {
		return err
	}
	return m.o.Compact(ctx, compactor.History{Compaction: compacted, Gaps: doc.Followed.Gaps, ClockKey: bucket.FollowerReportKey})
}
