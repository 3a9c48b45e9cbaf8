package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
)

// behind is a scaling group of three machines whose working bucket needs a minute for the backlog.
type behind struct {
	*loss
	last      int64       // the last revision of the backlog
	slowSwaps atomic.Bool // the answers to writes of cluster.json take ten seconds
}

func playBehind(t *testing.T, story func(*behind)) {
	if testing.Short() {
		t.Skip("takes some seconds")
	}
	s, dir, logs := groupSwarm(*seed), diskDir(t), &tail{}
	s.API, s.Store = etcdapi.ProfileEtcd, delays{Usual: 30 * time.Millisecond}
	fmt.Printf("simulation: seed %d begins\n", s.Seed)
	inBubble(t, s.Seed, func(t *testing.T) {
		w := newWorld(s, dir, hclog.New(&hclog.LoggerOptions{Output: logs}))
		b := &behind{loss: &loss{t: t, w: w, client: w.newClient(0)}}
		w.bucket.client = func(*party) []fault.Fault { return []fault.Fault{b.uplink} }
		defer b.abandon()
		for range 3 {
			w.addMachine().start()
		}
		b.must(w.awaitVoters(t.Context()))
		time.Sleep(apart)
		w.bucket.setOutage("", outChunks)
		random := rand.NewChaCha8([32]byte{})
		for range 240 {
			value := make([]byte, 128<<10)
			_, _ = random.Read(value)
			resp, err := w.primary().node.Load().API().KV().Put(t.Context(), &pb.PutRequest{Key: []byte("large"), Value: value})
			b.must(err)
			b.last = resp.Header.Revision
		}
		w.bucket.repair()
		story(b)
	})
	if t.Failed() {
		t.Logf("logs: %s", logs.keep(t, s.Seed))
	}
}

// uplink uploads chunks at 512 KiB a second.
func (b *behind) uplink(ctx context.Context, r *fault.Request, next fault.Next) (fault.Response, error) {
	if strings.HasPrefix(r.Key, objectlog.ChunkPrefix) && !sleep(ctx, time.Duration(len(r.Body))*time.Second>>19) {
		return fault.Response{}, ctx.Err()
	}
	// The story clears slowSwaps as soon as it sees the swap in the bucket, which can be before next returns.
	slow := r.Op == "put" && r.Key == registry.ClusterKey && b.slowSwaps.Load()
	resp, err := next(ctx, r)
	if slow {
		sleep(ctx, 10*time.Second)
	}
	return resp, err
}

// longestWrite writes through m until the step has returned, and returns the longest wait.
func (b *behind) longestWrite(m *machine, step func()) (longest time.Duration) {
	var done atomic.Bool
	go func() { defer done.Store(true); step() }()
	for i := 0; !done.Load(); i++ {
		began := time.Now()
		b.put(m, "meanwhile")
		longest = max(longest, time.Since(began))
		time.Sleep(100 * time.Millisecond)
	}
	return longest
}

// replace stops m, which must exit with status 0, and deletes its disk.
func (b *behind) replace(m *machine) {
	m.member.Store(false)
	if err := m.terminate(); err != nil {
		b.t.Errorf("fault: %s did not exit with status 0: %v", m.name, err)
	} else if err := m.wipe(); err != nil {
		b.t.Error(err)
	}
}

func (b *behind) kill(m *machine) {
	m.member.Store(false)
	m.crash()
	b.must(m.wipe())
}

func (b *behind) others(than ...*machine) []*machine {
	return slices.DeleteFunc(b.w.present(), func(m *machine) bool { return slices.Contains(than, m) })
}

func (b *behind) wantBacklog() {
	b.t.Helper()
	if end, err := b.w.logEnd(); err != nil || int64(end) >= b.last {
		b.t.Fatalf("fault: the story has waited for the upload: the log ends at %d of %d: %v", end, b.last, err)
	}
}

// wantKey fails unless m serves the key at the given revision, or not at all if that is 0.
func (b *behind) wantKey(m *machine, key string, want int64) {
	b.t.Helper()
	b.put(m, "served")
	resp, err := m.node.Load().API().KV().Range(b.t.Context(), &pb.RangeRequest{Key: []byte(key), KeysOnly: true})
	b.must(err)
	var got int64
	for _, kv := range resp.Kvs {
		got = kv.ModRevision
	}
	if got != want {
		b.t.Errorf("fault: %s has %s at revision %d, want %d", m.name, key, got, want)
	}
}

// TestBacklog checks the promises about failing and stopping machines while the bucket is far behind.
func TestBacklog(t *testing.T) {
	for name, story := range map[string]func(*behind){
		"two-deaths": func(b *behind) {
			p := b.w.primary()
			b.kill(b.others(p)[0])
			time.Sleep(maxStall)
			if voters := b.w.cluster().Durability.Voters; len(voters) != 2 {
				b.t.Errorf("fault: after %v the voters are %v, want two", maxStall, voters)
			}
			time.Sleep(apart - maxStall)
			b.kill(p)
			last := b.others()[0]
			b.w.addMachine().start()
			b.wantKey(last, "large", b.last)
			b.wantBacklog()
		},
		"rolling-replacement": func(b *behind) {
			for _, old := range append(b.others(b.w.primary()), b.w.primary()) {
				fresh := b.w.addMachine()
				fresh.start()
				b.must(b.w.awaitVoters(b.t.Context()))
				limit := 100 * time.Millisecond
				if old == b.w.primary() {
					limit = maxStall
				}
				if got := b.longestWrite(fresh, func() { b.replace(old); time.Sleep(time.Second) }); got > limit {
					b.t.Errorf("fault: a write waited for %v while %s stopped, want at most %v", got, old.name, limit)
				}
			}
			b.wantBacklog()
			b.wantKey(b.others()[0], "large", b.last)
		},
		"last-replica-stops": func(b *behind) {
			p := b.w.primary()
			for _, m := range b.others(p) {
				if got := b.longestWrite(p, func() { b.replace(m) }); got > 2*time.Second {
					b.t.Errorf("fault: a write waited for %v while %s stopped, want at most 2 s", got, m.name)
				}
			}
			b.wantKey(p, "large", b.last)
		},
		"all-stop": func(b *behind) {
			epoch, done := b.w.cluster().Epoch, make(chan struct{})
			for _, m := range b.w.nodes {
				go func() { b.replace(m); done <- struct{}{} }()
			}
			for range b.w.nodes {
				<-done
			}
			if used := b.w.cluster().Epoch - epoch; used > 6 {
				b.t.Errorf("fault: the stopping nodes used %d epochs, want at most 6", used)
			}
			fresh := b.w.addMachine()
			fresh.start()
			b.wantKey(fresh, "large", b.last)
		},
		// The Primary doesn't know yet that the voters have changed, and only the former voter answers.
		"former-voter-acks": func(b *behind) {
			p := b.w.primary()
			stays, leaves := b.others(p)[0], b.others(p)[1]
			b.slowSwaps.Store(true)
			leaves.life.stop()
			b.await("the voters change", func() bool { return len(b.w.cluster().Durability.Voters) == 2 })
			b.slowSwaps.Store(false)
			b.w.net.sever(p.name, stays.name, true)
			ctx, cancel := context.WithTimeout(b.t.Context(), time.Second)
			defer cancel()
			resp, _ := p.node.Load().API().KV().Put(ctx, &pb.PutRequest{Key: []byte("joint")})
			b.kill(p)
			b.kill(leaves)
			b.wantKey(stays, "joint", resp.GetHeader().GetRevision())
		},
		// The old Primary returns with a write that nobody has acknowledged, at a revision that its
		// successor has given to another write. That successor's disks are lost.
		"superseded-write-and-a-loss": func(b *behind) {
			old := b.w.primary()
			others := b.others(old)
			for _, m := range others {
				b.w.net.sever(old.name, m.name, true)
			}
			for range 3 {
				ctx, cancel := context.WithTimeout(b.t.Context(), 100*time.Millisecond)
				_, _ = old.node.Load().API().KV().Put(ctx, &pb.PutRequest{Key: []byte("unacknowledged")})
				cancel()
			}
			old.crash()
			seen := b.put(others[0], "lost")
			b.wantBacklog()
			b.kill(others[0])
			b.kill(others[1])
			b.w.net.heal()
			old.start()
			b.accept()
			time.Sleep(time.Minute)
			b.wantKey(old, "unacknowledged", 0)
			b.wantKey(old, "large", b.last)
			if after := b.w.cluster().Loss.After; int64(after) >= seen {
				b.t.Errorf("fault: the loss is reported after revision %d, and revision %d is lost", after, seen)
			}
		},
		// A node without a vote has the only copy of the backlog.
		"last-copy-has-no-vote": func(b *behind) {
			p := b.w.primary()
			slow := b.others(p)[0]
			slow.disk.setDelay(300 * time.Millisecond)
			b.must(b.w.awaitVoterCount(b.t.Context(), 2))
			rev := b.put(slow, "precious")
			for _, m := range b.others(slow) {
				b.kill(m)
			}
			b.wantBacklog()
			time.Sleep(keepzWithin)
			if keep, why := slow.keepz(); !keep {
				b.t.Errorf("fault: the only copy asks to be deleted: %s", why)
			}
			b.replace(slow)
			fresh := b.w.addMachine()
			fresh.start()
			b.accept()
			b.wantKey(fresh, keyPrefix+"precious", rev)
		},
	} {
		t.Run(name, func(t *testing.T) { playBehind(t, story) })
	}
}
