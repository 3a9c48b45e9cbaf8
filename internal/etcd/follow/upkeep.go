package follow

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket/followed"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/scrub"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	compareEvery = 24 * time.Hour
	retryPasses  = 12 // after a failed comparison, because each attempt reads all of etcd
)

// upkeep is the writer's work beside copying. It has a goroutine of its own.
type upkeep struct {
	*Follower
	checker    *scrub.Checker
	compareErr error
	retryAt    time.Time
}

func (f *Follower) keepUp(ctx context.Context) {
	u := upkeep{Follower: f, checker: f.newChecker()}
	for wait.For(ctx, f.o.UpkeepInterval) == nil {
		if r := f.Report(); r.Writer != f.id || r.Damaged {
			continue
		}
		err := u.pass(ctx)
		switch {
		case ctx.Err() != nil, errors.Is(err, errNotWriter):
		case isAlarm(err):
			select {
			case f.alarms <- err:
			case <-ctx.Done():
			}
		default:
			f.noteUpkeep(err)
		}
	}
}

// isAlarm reports whether copying must not go on after an error of the upkeep.
func isAlarm(err error) bool { return errors.Is(err, errDamaged) || errors.Is(err, ErrDiverged) }

// pass only checks the bucket unless etcd has lately shown the same history. So a bucket whose etcd
// is lost, or has been restored, never shrinks.
func (u *upkeep) pass(ctx context.Context) error {
	checkErr := checkRestorable(ctx, u.checker, u.o.Store, u.Report().Revision)
	if isAlarm(checkErr) || !u.etcdIsConfirmed() {
		return checkErr
	}
	membersErr := u.renewMembers(ctx)
	compareErr := u.compareIfDue(ctx)
	if isAlarm(compareErr) {
		return compareErr
	}
	return errors.Join(checkErr, membersErr, compareErr, u.compact(ctx))
}

func (u *upkeep) renewMembers(ctx context.Context) error {
	members, err := u.members(ctx)
	if err != nil || reflect.DeepEqual(members, u.Report().Record.Members) {
		return err
	}
	return u.update(ctx, func(doc *registry.Cutover) { doc.Members = members })
}

// compareIfDue compares daily, and after a change of users. It returns the last attempt's error.
func (u *upkeep) compareIfDue(ctx context.Context) error {
	r := u.Report()
	if !u.isLevel.Load() || r.Lags(time.Now()) {
		return u.compareErr
	}
	version, err := askAuthVersion(ctx, u.o.Etcd)
	if err != nil {
		return err
	}
	mustRead := u.noteUsers(func(k *knownUsers) { k.inEtcd = version }).mustRead()
	isDue := mustRead || u.compareErr != nil || time.Since(r.Compared) > compareEvery
	if !isDue || time.Now().Before(u.retryAt) {
		return u.compareErr
	}
	switch err := u.compare(ctx, version); {
	case isAlarm(err), errors.Is(err, errNotWriter):
		return err
	case errors.As(err, new(*rationError)):
	case err != nil:
		u.compareErr = fmt.Errorf("comparing with etcd: %w", err)
		u.retryAt = time.Now().Add(retryPasses * u.o.UpkeepInterval)
	default:
		u.compareErr = nil
	}
	return u.compareErr
}

func (u *upkeep) compare(ctx context.Context, version authVersion) error {
	stored := u.Report().Revision
	file, plan, err := u.snapshotEtcd(ctx, keptForRepairs)
	if err != nil {
		return err
	}
	defer file.Close()
	if plan.Revision < stored {
		return &behindError{plan.Revision, stored}
	}
	// One faulty member is reported, and doesn't end the backup.
	hashErr := u.o.Etcd.CheckHashes(ctx)
	if errors.Is(hashErr, remote.ErrMembersDiffer) {
		return hashErr
	}
	if err := u.compareKeys(ctx, file, plan.Revision); err != nil {
		return err
	}
	users, err := readUsers(ctx, file, version)
	if err != nil {
		return err
	}
	u.noteUsers(func(k *knownUsers) { k.inEtcd, k.read = users.version, users })
	err = u.update(ctx, func(*registry.Cutover) {}) // so that no lifecycle rule finds cluster.json old
	return errors.Join(hashErr, err)
}

// compareKeys reads the bucket as an export would.
func (u *upkeep) compareKeys(ctx context.Context, file *etcdsnap.File, at record.Revision) error {
	for giveUp := time.Now().Add(followed.Patience(u.o.Interval)); u.Report().Revision < at; {
		if time.Now().After(giveUp) || wait.For(ctx, u.o.Interval) != nil {
			return fmt.Errorf("the bucket has not reached revision %d", at)
		}
	}
	s, err := loadStateAt(ctx, replay.Source{Store: u.o.Store}, at)
	if errors.Is(err, replay.ErrUnreachable) {
		u.checker = u.newChecker() // an object may have rotted under the same version
		return errors.Join(err, checkRestorable(ctx, u.checker, u.o.Store, at))
	}
	if err != nil {
		return err
	}
	if err := s.checkEquals(ctx, file); err != nil {
		return err
	}
	u.o.Logger.Info("the bucket equals etcd", "event", logevent.EtcdFollowCompared, "revision", at, "keys", len(s.keys))
	u.note(func(r *followed.Report) { r.Compared = time.Now().UTC() })
	return nil
}

func (u *upkeep) compact(ctx context.Context) error {
	compacted, err := remote.Compacted(ctx, u.o.Etcd.Conn)
	if err != nil {
		return err
	}
	return u.o.Compact(ctx, compacted)
}
