package follow

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
)

// mishap befalls a follower at one of its requests.
type mishap struct {
	name string
	fate fate
	do   func(*process)

	successor string // the follower that starts afterwards, if any
	sampled   bool   // with -short, it befalls only every tenth request
}

var mishaps = []mishap{
	{name: "refusal", fate: refused},
	{name: "lost answer", fate: unanswered, sampled: true},
	{name: "death", fate: unanswered, do: (*process).kill, successor: "victim"},
	{name: "SIGTERM", do: func(p *process) { p.cancel() }, successor: "spare", sampled: true},
	{name: "freeze", do: func(p *process) { p.freeze(2 * etcdfollower.Patience(DefaultInterval)) }, successor: "spare", sampled: true},
}

// A scene is a part of a follower's life. Its victim starts after prepare, and works during play.
type scene struct {
	prepare, play func(*world)
	gaps          string // the causes of those that it must leave
}

// playWith plays a scene in which a mishap befalls a follower's n-th request, and then checks that
// the backup recovers. It reports whether the follower has sent that many requests.
func (s scene) playWith(t *testing.T, m mishap, n int64) (reached bool) {
	inWorld(t, func(w *world) {
		s.prepare(w)
		victim := w.newProcess("victim")
		played := make(chan struct{})
		victim.fate = func(request int64) fate {
			select {
			case <-played:
				return answered
			default:
			}
			if request != n {
				return answered
			}
			reached = true
			if m.do != nil {
				m.do(victim)
			}
			return m.fate
		}
		defer func() {
			if w.Failed() {
				w.Logf("the mishap: %s at request %d", m.name, n)
			}
		}()
		victim.start()
		s.play(w)
		close(played)
		w.checkedStatus()
		if reached && m.successor != "" {
			w.start(m.successor)
		}
		w.awaitHealthy()
		victim.awaitThaw()
		w.writeChunks(1)
		w.awaitHealthy()
		w.checkInvariant()
		testutil.Equal(w, "the causes of gaps", w.gapCauses(), s.gaps)
	})
	return reached
}

// atEachRequest plays a scene for each mishap, and each request of its victim.
func (s scene) atEachRequest(t *testing.T) {
	for _, m := range mishaps {
		t.Run(m.name, func(t *testing.T) {
			step := int64(1)
			if m.sampled && testing.Short() {
				step = 10
			}
			for n, reached := step, true; reached && !t.Failed(); n += step {
				reached = s.playWith(t, m, n)
			}
		})
	}
}

// followBriefly leaves a bucket with a snapshot and three chunks, and no follower.
func followBriefly(w *world) {
	p := w.start("victim")
	time.Sleep(time.Second)
	w.writeChunks(3)
	testutil.Must(w, p.stop())
}

// The follower claims the bucket, takes the first snapshot, copies, compares and merges.
func TestMishapsOfAFirstStart(t *testing.T) {
	scene{
		prepare: func(*world) {},
		play:    func(w *world) { w.writeChunks(5) },
	}.atEachRequest(t)
}

func TestMishapsOfAGap(t *testing.T) {
	scene{
		prepare: func(w *world) {
			followBriefly(w)
			w.etcd.write(4)
			w.etcd.compact()
		},
		play: func(*world) { time.Sleep(time.Second) },
		gaps: "was compacted before it could be copied",
	}.atEachRequest(t)
}

func TestMishapsOfARepair(t *testing.T) {
	scene{
		prepare: func(w *world) {
			followBriefly(w)
			w.truncate(w.chunk(2))
		},
		play: func(*world) { time.Sleep(time.Second) },
		gaps: causeDamage,
	}.atEachRequest(t)
}
