package leaderlock

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

// asked is a pair of contenders in which b probes a.
type asked struct {
	a, b  *contender
	term  context.Context // a's term
	lie   atomic.Bool     // a always claims to lead
	mute  atomic.Bool     // probes of a fail
	hang  atomic.Bool     // probes of a hang, as if its host were down
	gone  atomic.Bool     // probes of a find its process gone
	names bool            // a names b as deputy
	looks atomic.Int64    // b's requests
}

func askedPair(t *testing.T, s objectstore.Store, names bool) *asked {
	p := &asked{a: contend(t, s, "a"), names: names}
	p.term = <-p.a.led
	p.b = contend(t, s, "b", func(o *Options) {
		o.Ask = func(ctx context.Context, h Holder, q Probe) (Answer, error) {
			if !p.names {
				q.Standby = "" // imitate an earlier release
			}
			if p.hang.Load() {
				<-ctx.Done()
			}
			if h.Address == "a:1" && !p.mute.Load() && !p.hang.Load() && (p.lie.Load() || p.a.Leads()) {
				if a := p.a.Answer(ctx, q); !p.mute.Load() && !p.hang.Load() && !p.gone.Load() { // it may have died meanwhile
					return a, nil
				}
			}
			if p.gone.Load() {
				return Answer{}, ErrHolderGone
			}
			return Answer{}, errors.New("doesn't lead")
		}
	})
	p.b.faults.Inject(func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
		p.looks.Add(1)
		return next(ctx, r)
	})
	return p
}

func (p *asked) stop(t *testing.T) {
	p.b.stop(t)
	if p.a.cancel(); !errors.Is(<-p.a.done, context.Canceled) {
		t.Error("a failed")
	}
}

func TestHolderThatAnswersSavesLooking(t *testing.T) {
	bubble(t, func(t *testing.T, s objectstore.Store) {
		p := askedPair(t, s, false)
		p.mute.Store(true) // a short silence must not change that
		time.Sleep(4 * time.Second)
		p.mute.Store(false)
		time.Sleep(10 * time.Second)
		p.looks.Store(0)
		time.Sleep(10 * time.Minute)
		if n := p.looks.Load(); n > 32 {
			t.Errorf("%d looks in ten minutes, expected about 30", n)
		}
		released := time.Now()
		p.a.stop(t)
		<-p.b.led
		if d := time.Since(released); d > 2*askEvery {
			t.Errorf("took over %v after a clean release", d)
		}
		p.b.stop(t)
	})
}

// Probing must not delay the takeover, whenever and however the holder dies. The timeout counts from the answer that
// reported its last renewal.
func TestHolderIsReplacedInTime(t *testing.T) {
	for name, cut := range map[string]func(*asked){
		"killed":         func(p *asked) { p.mute.Store(true) },
		"host gone":      func(p *asked) { p.hang.Store(true) },
		"storage is out": func(*asked) {},
	} {
		t.Run(name, func(t *testing.T) {
			for phase := range 60 {
				bubble(t, func(t *testing.T, s objectstore.Store) {
					p := askedPair(t, s, false)
					time.Sleep(time.Minute + time.Duration(phase)*DefaultRenewEvery/20)
					p.a.faults.Inject(fault.Fail(objectstore.ErrUnavailable))
					cut(p)
					at := time.Now()
					<-p.b.led
					if p.a.MayAct() {
						t.Error("both act")
					}
					if d := time.Since(at); d > DefaultTimeout+askEvery+askTimeout {
						t.Errorf("taken over after %v", d)
					}
					<-p.term.Done()
					if got := p.a.Answer(t.Context(), Probe{}).Renewal; got != "" {
						t.Errorf("what lost the lock says that it wrote %q", got)
					}
					p.stop(t)
				})
			}
		})
	}
}

func TestHolderThatDiesIsReplacedSoon(t *testing.T) {
	bubble(t, func(t *testing.T, s objectstore.Store) {
		p := askedPair(t, s, false)
		time.Sleep(time.Minute)
		p.a.faults.Inject(fault.Fail(objectstore.ErrUnavailable))
		p.mute.Store(true)
		cut := time.Now()
		<-p.b.led
		if p.a.MayAct() {
			t.Error("both act")
		}
		if d := time.Since(cut); d > DefaultTimeout+2*askEvery {
			t.Errorf("taken over after %v", d)
		}
		<-p.term.Done()
		p.stop(t)
	})
}

// A holder that is unreachable but still renews keeps the lock.
func TestHolderThatCantBeAskedKeepsTheLock(t *testing.T) {
	bubble(t, func(t *testing.T, s objectstore.Store) {
		p := askedPair(t, s, false)
		p.mute.Store(true)
		time.Sleep(time.Hour)
		if p.term.Err() != nil || !p.a.MayAct() || p.b.MayAct() {
			t.Error("the lock went over")
		}
		p.stop(t)
	})
}

// A holder that answers probes but no longer renews is eventually replaced.
func TestHolderThatLiesIsFoundOut(t *testing.T) {
	bubble(t, func(t *testing.T, s objectstore.Store) {
		p := askedPair(t, s, false)
		time.Sleep(time.Minute)
		p.lie.Store(true)
		p.a.faults.Inject(fault.Fail(objectstore.ErrUnavailable))
		cut := time.Now()
		<-p.b.led
		if d := time.Since(cut); d > 2*pollEvery+DefaultTimeout {
			t.Errorf("taken over after %v", d)
		}
		p.stop(t)
	})
}

// TestWatch checks the time from which a version's timeout counts.
func TestWatch(t *testing.T) {
	at := func(n int) time.Time { return time.Unix(1000+int64(n), 0) }
	v := func(id string) seen { return seen{body: body{WriteID: id}, version: objectstore.Version("v" + id)} }
	absent := seen{}
	for _, c := range []struct {
		name string
		do   func(*watch)
		want time.Time
	}{
		{"looked at", func(w *watch) { w.recordRead(v("a"), at(3)) }, at(3)},
		{"again", func(w *watch) { w.recordRead(v("a"), at(3)); w.recordRead(v("a"), at(5)) }, at(3)},
		{"renewed", func(w *watch) { w.recordRead(v("a"), at(3)); w.recordRead(v("b"), at(5)) }, at(5)},
		{"heard of before", func(w *watch) { w.recordAnswer(Answer{Renewal: "a"}, at(1)); w.recordRead(v("a"), at(3)) }, at(1)},
		{"heard of twice", func(w *watch) {
			w.recordAnswer(Answer{Renewal: "a"}, at(1))
			w.recordAnswer(Answer{Renewal: "a"}, at(2))
			w.recordRead(v("a"), at(3))
		}, at(1)},
		{"another was heard of", func(w *watch) {
			w.recordAnswer(Answer{Renewal: "a"}, at(1))
			w.recordAnswer(Answer{Renewal: "b"}, at(2))
			w.recordRead(v("a"), at(3))
		}, at(3)},
		{"renewed since", func(w *watch) { w.recordAnswer(Answer{Renewal: "a"}, at(1)); w.recordRead(v("b"), at(3)) }, at(3)},
		{"seen before it was heard of", func(w *watch) {
			w.recordRead(v("a"), at(1))
			w.recordAnswer(Answer{Renewal: "a"}, at(2))
			w.recordRead(v("a"), at(3))
		}, at(1)},
		{"renewed, heard of, seen", func(w *watch) {
			w.recordRead(v("a"), at(1))
			w.recordAnswer(Answer{Renewal: "b"}, at(2))
			w.recordRead(v("b"), at(3))
		}, at(2)},
		{"it doesn't tell", func(w *watch) { w.recordAnswer(Answer{Renewal: ""}, at(1)); w.recordRead(absent, at(3)) }, at(3)},
		{"removed", func(w *watch) {
			w.recordAnswer(Answer{Renewal: "a"}, at(1))
			w.recordRead(v("a"), at(2))
			w.recordRead(absent, at(3))
		}, at(3)},
	} {
		var w watch
		if c.do(&w); !w.since.Equal(c.want) {
			t.Errorf("%s: since %v, want %v", c.name, w.since.Unix()-1000, c.want.Unix()-1000)
		}
	}
}

// Some stores refuse writes for a second after a renewal. That must not cost the successor the whole timeout.
func TestRefusedWriteIsRepeated(t *testing.T) {
	refuse := func(c *contender, d time.Duration) {
		c.faults.Inject(fault.If(fault.Puts(key), fault.Fail(objectstore.ErrUnavailable)))
		time.AfterFunc(d, c.faults.Heal)
	}
	t.Run("the standby's take", func(t *testing.T) {
		bubble(t, func(t *testing.T, s objectstore.Store) {
			p := askedPair(t, s, true)
			time.Sleep(time.Minute)
			p.a.faults.Inject(fault.Fail(objectstore.ErrUnavailable))
			p.hang.Store(true)
			refuse(p.b, deputyTimeout+touch)
			gone := time.Now()
			<-p.b.led
			if d := time.Since(gone); d > deputyTimeout+time.Second || p.a.MayAct() {
				t.Errorf("taken over after %v; the old holder acts: %v", d, p.a.MayAct())
			}
			<-p.term.Done()
			p.stop(t)
		})
	})
	t.Run("a release", func(t *testing.T) {
		bubble(t, func(t *testing.T, s objectstore.Store) {
			a := contend(t, s, "a")
			<-a.led
			refuse(a, time.Second)
			a.stop(t)
			if h, err := Read(t.Context(), s, key, "c1"); err != nil || h.LeaderID != "" {
				t.Errorf("the lock is held by %q: %v", h.LeaderID, err)
			}
		})
	})
}

// A holder may die as soon as it has won the lock. The loser of that race must count the timeout from when it lost.
func TestLoserOfARaceCountsAtOnce(t *testing.T) {
	for name, faults := range map[string][]fault.Fault{"conflict": nil, "one write a second": {fault.OneWriteASecond()}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, s objectstore.Store) {
				s = fault.New(s, faults...)
				winner, err := New(Options{Store: s, Key: key, ClusterID: "c1", LeaderID: "a"})
				if err != nil {
					t.Fatal(err)
				}
				overtaken := func(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
					if _, _, err := winner.swap(ctx, seen{}, winner.holding()); err != nil {
						t.Error(err)
					}
					return next(ctx, r)
				}
				lost := time.Now()
				b := contend(t, fault.New(s, fault.Once(fault.Puts(key), overtaken)), "b")
				<-b.led
				if d := time.Since(lost); d != DefaultTimeout {
					t.Errorf("taken over after %v, want %v", d, DefaultTimeout)
				}
				b.stop(t)
			})
		})
	}
}
