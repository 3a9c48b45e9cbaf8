package leaderlock

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

func believesAlone(o *Options) { o.Alone = func() bool { return true } }

// quietHolder returns a holder whose lock has just gone quiet, and the context of its term.
func quietHolder(t *testing.T, s objectstore.Store, change ...func(*Options)) (*contender, context.Context) {
	t.Helper()
	a := contend(t, s, "a", append([]func(*Options){believesAlone}, change...)...)
	term := <-a.led
	time.Sleep(QuietFor - time.Millisecond)
	testutil.Equal(t, "quiet within the first minute", a.IsQuiet(), false)
	time.Sleep(2 * time.Millisecond)
	testutil.Equal(t, "quiet after a minute alone", a.IsQuiet(), true)
	return a, term
}

func status(t *testing.T, s objectstore.Store) Status {
	t.Helper()
	status, err := ReadStatus(t.Context(), s, key, "c1")
	if err != nil {
		t.Fatal(err)
	}
	return status
}

// knock knocks as a process that then does nothing more.
func knock(t *testing.T, s objectstore.Store) {
	t.Helper()
	l, err := New(Options{Store: s, Key: key, ClusterID: "c1", LeaderID: "passer-by"})
	if err == nil {
		_, err = l.knock(t.Context(), status(t, s).seen)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestQuietHolderWritesOnceAMinute(t *testing.T) {
	bubble(t, func(t *testing.T, s objectstore.Store) {
		a, term := quietHolder(t, s)
		before := status(t, s).seen.Seq
		time.Sleep(time.Hour)
		testutil.Equal(t, "writes in an hour", status(t, s).seen.Seq-before, 60)
		testutil.Equal(t, "the term goes on", term.Err() == nil && a.MayAct(), true)
		a.stop(t)
		testutil.Equal(t, "the released lock is quiet", status(t, s).Quiet, false)
	})
}

func TestCompanyKeepsTheLockOrdinary(t *testing.T) {
	var crowded atomic.Bool
	for name, arrive := range map[string]func(*testing.T, *contender, objectstore.Store){
		"a knock": func(t *testing.T, _ *contender, s objectstore.Store) { knock(t, s) },
		"a probe": func(t *testing.T, a *contender, _ objectstore.Store) { a.Answer(t.Context(), Probe{Standby: "b"}) },
		"a knock just before the minute's write": func(t *testing.T, _ *contender, s objectstore.Store) {
			time.Sleep(QuietFor - time.Second)
			knock(t, s)
		},
		"another node": func(*testing.T, *contender, objectstore.Store) {
			crowded.Store(true)
			time.AfterFunc(DefaultRenewEvery, func() { crowded.Store(false) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, s objectstore.Store) {
				a, term := quietHolder(t, s, func(o *Options) { o.Alone = func() bool { return !crowded.Load() } })
				arrive(t, a, s)
				time.Sleep(DefaultRenewEvery)
				before := status(t, s)
				time.Sleep(DefaultRenewEvery)
				testutil.Equal(t, "renews by writing", !before.Quiet && status(t, s).Renewal != before.Renewal, true)
				time.Sleep(QuietFor)
				testutil.Equal(t, "quiet again", status(t, s).Quiet, true)
				testutil.Equal(t, "the term's error", term.Err(), nil)
				a.stop(t)
			})
		})
	}
}

func TestWaiterNeverDeposesALiveQuietHolder(t *testing.T) {
	bubble(t, func(t *testing.T, s objectstore.Store) {
		a, term := quietHolder(t, s)
		b := contend(t, s, "b") // it reaches only the bucket
		time.Sleep(time.Hour)
		testutil.Equal(t, "the term's error", term.Err(), nil)
		testutil.Equal(t, "the waiter's terms", len(b.led), 0)
		b.stop(t)
		a.stop(t)
	})
}

func TestDeadQuietHolderIsReplacedAfterTheTimeout(t *testing.T) {
	for name, f := range map[string]fault.Fault{
		"at once":                    fault.Hook(func(*fault.Request) {}),
		"the knock's answer is lost": fault.Once(fault.Puts(""), fault.LostReply()),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, s objectstore.Store) {
				a, _ := quietHolder(t, s)
				time.Sleep(QuietFor / 2)
				a.faults.Inject(fault.Fail(objectstore.ErrUnavailable))
				began, before := time.Now(), status(t, s)
				b := contend(t, fault.New(s, f), "b")
				time.Sleep(time.Second)
				knocked := status(t, s)
				testutil.Equal(t, "the knock changed the version", knocked.Version != before.Version, true)
				testutil.Equal(t, "the renewal after a knock", knocked.Renewal, before.Renewal)
				<-b.led
				testutil.Equal(t, "the time until the takeover", time.Since(began), DefaultTimeout)
				testutil.Equal(t, "the old holder acts", a.MayAct(), false)
				a.stop(t)
				b.stop(t)
			})
		})
	}
}

func TestQuietTermEnds(t *testing.T) {
	for name, c := range map[string]struct {
		harm   func(*contender, objectstore.Store)
		within time.Duration
	}{
		"the bucket is down": {func(a *contender, _ objectstore.Store) {
			a.faults.Inject(fault.Fail(objectstore.ErrUnavailable))
		}, DefaultTimeout},
		"only writes fail": {func(a *contender, _ objectstore.Store) {
			a.faults.Inject(fault.If(fault.Puts(""), fault.Fail(objectstore.ErrUnavailable)))
		}, QuietFor + DefaultTimeout},
		"a restore deletes the lock": {func(_ *contender, s objectstore.Store) {
			_ = s.Delete(context.Background(), key, objectstore.Always()) // the test fails if the term goes on
		}, DefaultRenewEvery},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, s objectstore.Store) {
				a, term := quietHolder(t, s)
				c.harm(a, s)
				time.Sleep(c.within)
				testutil.Equal(t, "the lock is lost", errors.Is(context.Cause(term), ErrLost), true)
				a.stop(t)
			})
		})
	}
}

func TestKnockedLockIsReleased(t *testing.T) {
	bubble(t, func(t *testing.T, s objectstore.Store) {
		a, _ := quietHolder(t, s)
		knock(t, s)
		a.stop(t)
		testutil.Equal(t, "the holder", status(t, s).LeaderID, "")
	})
}

func TestQuietLockIsNotChallenged(t *testing.T) {
	bubble(t, func(t *testing.T, s objectstore.Store) {
		a, _ := quietHolder(t, s, func(o *Options) { o.Connectivity = func() *Connectivity { return &Connectivity{} } })
		testutil.Equal(t, "the challenge is refused", a.Challenge(t.Context(), status(t, s)) != nil, true)
		a.stop(t)
	})
}

// Release 0.11.0 compares cluster_id with its own, and ignores the fields that it doesn't know.
func TestQuietLockLooksForeignToOlderReleases(t *testing.T) {
	var old struct {
		ClusterID string `json:"cluster_id"`
	}
	if err := json.Unmarshal(body{ClusterID: "c1", Quiet: true}.encode(), &old); err != nil {
		t.Fatal(err)
	}
	testutil.Contains(t, "cluster_id", old.ClusterID, "needs Netsy 0.12.0")
	testutil.Equal(t, "the cluster's id", ClusterIDOf(old.ClusterID), "c1")
	testutil.Equal(t, "an encrypted cluster's id", ClusterIDOf(encryption.MarkID("c1", true)+quietMark), "c1")
}

func TestOnlyItsOwnProcessTakesAQuietLock(t *testing.T) {
	l, now := &Lock{session: "own", o: Options{LeaderID: "b", Sole: true, Timeout: DefaultTimeout}}, time.Now()
	for _, session := range []string{"own", "other"} {
		for _, leader := range []string{"a", "b"} {
			for _, deputy := range []string{"", "name"} {
				w := &watch{since: now.Add(-time.Hour), name: "name", deputy: deputy, answered: now.Add(-time.Hour)}
				lock := seen{body: body{LeaderID: leader, Session: session, Quiet: true}, version: "1"}
				if _, ok := l.free(lock, w, now); ok != (session == "own" || leader == "b") {
					t.Errorf("session %s, leader %s, deputy %q: may take it: %t", session, leader, deputy, ok)
				}
			}
		}
	}
}

func TestDrainedLockLeavesNothingToWaitOut(t *testing.T) {
	bubble(t, func(t *testing.T, s objectstore.Store) {
		a := contend(t, s, "a")
		<-a.led
		a.MarkDrained()
		a.stop(t)
		b := contend(t, s, "b")
		<-b.led
		testutil.Equal(t, "vacant since, after a drained lock", b.Vacant(), time.Time{})

		// The mark holds for one term only.
		b.MarkDrained()
		b.faults.Inject(fault.Fail(objectstore.ErrUnavailable))
		time.Sleep(DefaultTimeout)
		b.faults.Heal()
		<-b.led
		b.stop(t)
		c := contend(t, s, "c")
		<-c.led
		testutil.Equal(t, "vacant for, after an ordinary release", time.Since(c.Vacant()), 0)
		c.stop(t)
	})
}
