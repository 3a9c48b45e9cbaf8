package server

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/standby"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// followedBucket plays the follower and the cutover.
type followedBucket struct {
	*buckettest.Fixture
	lan *lan
}

func (l *lan) followed() *followedBucket {
	b := &followedBucket{buckettest.New(l), l}
	b.Seal(1)
	b.Write("owner", "a")
	b.Flush()
	b.Snapshot(0, b.end())
	b.change(func(c *registry.Cutover) {
		c.State, c.Followed.Since = registry.CutoverFollowing, time.Now()
		c.Followed.AddGap(registry.Gap{Before: b.end()})
	})
	return b
}

func (b *followedBucket) end() record.Revision { return record.Revision(len(b.Recs)) }

func (b *followedBucket) change(edit func(*registry.Cutover)) {
	from, err := registry.ReadCutover(b.lan.Context(), b.Store)
	b.lan.must(err)
	to := from
	edit(&to)
	b.lan.must(registry.SwapCutover(b.lan.Context(), b.Store, from, to))
}

func (b *followedBucket) handOver() {
	b.change(func(c *registry.Cutover) { c.State, c.Fence = registry.CutoverPending, 1 })
	time.Sleep(3 * time.Second)
	b.change(func(c *registry.Cutover) {
		c.State, c.Origin, c.Followed.Handover.Epoch = registry.CutoverDone, b.end()+1, 100
	})
	b.Seal(2)
}

func (b *followedBucket) command(role, name string) command {
	return command{role: role, name: name, dir: fastDir(b.lan.T), store: b.Store}
}

// settle gives the processes time to work and to report.
func (b *followedBucket) settle() { time.Sleep(12 * time.Second) }

// settledRoster calls settle, and then returns the reports.
func (b *followedBucket) settledRoster() standby.Roster {
	b.settle()
	roster, err := standby.Read(b.lan.Context(), b.Store)
	b.lan.must(err)
	return roster
}

func (b *followedBucket) inUse() bool { return bucket.Inspect(b.lan.Context(), b.Store).InUse() }

func (l *lan) says(got any, want string) {
	l.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		l.Errorf("got %q, want %q in it", got, want)
	}
}

// With -v, this logs the start's share of the pause, in round trips to the bucket.
func TestStandbysTakeOver(t *testing.T) {
	const roundTrip = 30 * time.Millisecond
	for _, roles := range [][]string{{"node"}, {"node", "node", "node"}, {"bare-node", "bare-node", "elector"}} {
		inLAN(t, func(l *lan) {
			b := l.followed()
			var requests atomic.Int64
			distant := fault.New(b.Store, fault.Hook(func(*fault.Request) {
				requests.Add(1)
				time.Sleep(roundTrip)
			}))
			var hosts []*host
			for i, role := range roles {
				c := b.command(role, fmt.Sprint("n", i))
				c.store, c.existing = distant, true
				hosts = append(hosts, l.start(c))
			}
			b.Write("owner")
			b.Flush()
			ready := b.settledRoster().In(standby.Ready)
			testutil.Equal(l, "the number of ready processes", len(ready), len(roles))
			testutil.Equal(l, "the loaded revision", ready[0].Revision, b.end())
			testutil.Equal(l, "a registration before the hand-over", b.inUse(), false)

			b.handOver()
			began := time.Now()
			requests.Store(0)
			for l.at("n0") == nil && time.Since(began) < time.Minute {
				time.Sleep(roundTrip)
			}
			hosts[0].serves("owner@4")
			l.Logf("%v: %d round trips, and %d requests in all, from the hand-over to the first write",
				roles, time.Since(began)/roundTrip, requests.Load())
			testutil.Equal(l, "the number of serving nodes", b.settledRoster().In(standby.Serving).Nodes(), ready.Nodes())
			for _, h := range hosts {
				h.stop()
			}
			testutil.Equal(l, "the number of reports that are left", len(b.settledRoster()), 0)
		})
	}
}

func TestStandbyFindsMissingPermissions(t *testing.T) {
	for _, denied := range []string{"chunks/", "nodes/", "cluster.json", "members.json", "leader/", "trust/"} {
		inLAN(t, func(l *lan) {
			b := l.followed()
			c := b.command("node", "n")
			store := fault.New(b.Store, fault.If(fault.Puts(denied), fault.Fail(objectstore.ErrPermanent)))
			c.store = store
			l.start(c)
			l.says(b.settledRoster(), "is failing: trying the permission to write "+denied)
			store.Heal()
			l.says(b.settledRoster(), "is ready")
		})
	}
}

func TestStandbyFindsAWrongKey(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := &followedBucket{buckettest.New(l), l}
		b.change(func(c *registry.Cutover) { c.State, c.Fence = registry.CutoverPending, 1 })
		right := l.newKey()
		master, err := keyring.ParseMaster(right)
		l.must(err)
		_, err = keyring.Create(l.Context(), b.Store, master)
		l.must(err)
		for key, want := range map[string]standby.State{right: standby.Ready, l.newKey(): standby.Failing, "": standby.Failing} {
			c := b.command("node", "n")
			c.key = key
			_, err := l.check(c)
			if (err == nil) != (want == standby.Ready) {
				l.Errorf("--check returned %v for a node whose state should be %v", err, want)
			}
			h := l.start(c)
			testutil.Equal(l, "the state", b.settledRoster()[0].State, want)
			h.stop()
		}
	})
}

func TestStandbysDiskBelongsToItsHistory(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		c := b.command("node", "n")
		for range 2 {
			h := l.start(c)
			l.says(b.settledRoster(), "is ready")
			h.stop()
			testutil.Equal(l, "the result of a stop", h.err, nil)
		}
		const refusal = "which this bucket doesn't continue"
		astray, other := c, l.followed()
		astray.store = memstore.New(time.Now)
		l.says(l.start(astray).failure(), refusal)
		astray.store = other.Store
		h := l.start(astray)
		l.says(other.settledRoster(), refusal)
		other.handOver()
		l.says(other.settledRoster(), refusal)
		l.says(h.failure(), refusal)

		b.handOver()
		h = l.start(c)
		h.serves("owner@2")
		h.stop()
		testutil.Equal(l, "after the cluster's start, MayHoldData", admission.MayHoldData(l.Context(), c.dir), true)
		other = l.followed()
		astray.store = other.Store
		l.start(astray)
		l.says(other.settledRoster(), "holds the data of a cluster")
	})
}

// Somebody restores the wrong version of cluster.json, and then the right one.
func TestVoterThatStandsByKeepsItsDisk(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		c, following := b.command("node", "n"), b.Get(registry.ClusterKey)
		incarnationOf := func(h *host) string {
			l.says(b.settledRoster(), "is serving")
			h.stop()
			peeked, err := disklog.Peek(l.Context(), c.dir)
			l.must(err)
			return peeked.Incarnation
		}
		h := l.start(c)
		b.handOver()
		before := incarnationOf(h)

		current := b.Get(registry.ClusterKey)
		b.Put(registry.ClusterKey, following)
		h = l.start(c)
		l.says(b.settledRoster(), "holds the data of a cluster")
		b.Put(registry.ClusterKey, current)
		testutil.Equal(l, "the incarnation", incarnationOf(h), before)
	})
}

// A new snapshot of etcd may have other internal records at a revision that the node has loaded.
func TestStandbyReloadsAfterAGap(t *testing.T) {
	for _, gap := range []registry.Gap{{After: 3, Before: 4}, {After: 4, Before: 4}} {
		inLAN(t, func(l *lan) {
			b := l.followed()
			b.Write("owner")
			b.Flush()
			h := l.start(b.command("node", "n"))
			b.change(func(c *registry.Cutover) { c.Followed.AddGap(gap) })
			l.says(b.settledRoster(), "has yet to store its snapshot")
			b.Recs[3].Value = []byte("repaired")
			b.Snapshot(3, 4)
			b.handOver()
			l.says(b.settledRoster(), "is serving")
			h.serves("repaired")
		})
	}
}

func TestStandbyCompacts(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		b.Write("a", "a", "a")
		b.Flush()
		h := l.start(b.command("node", "n"))
		b.Snapshot(4, b.end())
		b.settle()
		b.Write("owner")
		b.Flush()
		b.handOver()
		l.says(b.settledRoster(), "is serving")
		h.serves("owner@7")
		_, err := h.node.API().KV().Range(l.Context(), &pb.RangeRequest{Key: []byte("a"), Revision: 4})
		l.says(err, rpctypes.ErrCompacted.Error())
	})
}

// A script may start the nodes only once the elector is ready, as consecutive calls of systemctl do.
func TestElectorAwaitsOnlyNodesThatStandBy(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		l.start(b.command("elector", "e"))
		b.handOver()
		b.settle()
		testutil.Equal(l, "a cluster", b.inUse(), true)
		l.start(b.command("bare-node", "n")).serves("owner@2")
	})
}

// The operator stops the nodes in order to abort.
func TestElectorKeepsWaitingForStoppedNodes(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		l.start(b.command("elector", "e"))
		report := standby.Report{Role: presence.Node, Name: "n", State: standby.Failing}
		node := standby.StartReporter(l.Context(), b.Store, report, hclog.NewNullLogger())
		b.handOver()
		b.settle()
		node.Close(nil)
		b.settle()
		testutil.Equal(l, "a cluster", b.inUse(), false)
	})
}

// A node that starts after the hand-over can't be elected until it has loaded, and the elector waits for it.
func TestNoClusterBeginsWithoutALoadedNode(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		elector := l.start(b.command("elector", "e"))
		time.Sleep(25 * time.Millisecond) // the node starts between two of its polls
		b.handOver()
		late, release := b.command("node", "n"), make(chan struct{})
		late.store = fault.New(b.Store, fault.If(fault.Ops("snapshots/", "get"), fault.Hold(release)))
		node := l.start(late)
		l.says(b.settledRoster(), "is loading")
		testutil.Equal(l, "a cluster or a registration", b.inUse(), false)

		b.change(func(c *registry.Cutover) { *c = c.Aborted() })
		close(release)
		b.settle()
		for _, h := range []*host{elector, node} {
			testutil.ErrorIs(l, "the start of "+h.name, h.failure(), registry.ErrRevoked)
		}
	})
}

// After a reboot, etcd may start later than the node, and needs its port.
func TestStandbyLeavesEtcdItsMetricsPort(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		c := b.command("node", "n")
		h := l.start(c)
		l.says(b.settledRoster(), "is ready")
		h.stop()

		etcd, err := net.Listen("tcp", "127.0.0.1:0")
		l.must(err)
		c.metricsURL = "http://" + etcd.Addr().String()
		c.store = memstore.New(time.Now)
		l.says(l.start(c).failure(), "check the bucket and its prefix")

		away := fault.New(b.Store, fault.Fail(objectstore.ErrUnavailable))
		c.store = away
		l.start(c) // an attempt to listen would end it
		l.must(etcd.Close())
		away.Heal()
		l.says(b.settledRoster(), "is ready")
	})
}

// The node was once started with its key in another prefix, which has left a keyring in its directory.
func TestStandbyFindsAnOldKeyring(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := &followedBucket{buckettest.New(l), l}
		b.change(func(c *registry.Cutover) { c.State, c.Fence = registry.CutoverPending, 1 })
		c := b.command("node", "n")
		c.key = l.newKey()
		master, err := keyring.ParseMaster(c.key)
		l.must(err)
		_, err = keyring.Create(l.Context(), b.Store, master)
		l.must(err)
		old, err := keyring.Create(l.Context(), memstore.New(time.Now), master)
		l.must(err)
		saved := filepath.Join(c.dir, keyring.Key)
		l.must(os.WriteFile(saved, old.Document().Bytes(), 0o600))

		l.start(c)
		l.says(b.settledRoster(), "is failing: "+saved+" is not this bucket's keyring")
		l.must(os.Remove(saved))
		l.says(b.settledRoster(), "is ready")
	})
}

func TestStandbyRehearsesAdmission(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		elsewhere := b.command("node", "n")
		elsewhere.store = memstore.New(time.Now)
		l.start(elsewhere).serves("")
		registration, _, err := objectstore.ReadAll(l.Context(), elsewhere.store, registry.NodeKey("n"), 1<<20)
		l.must(err)
		b.Put(registry.NodeKey("n"), registration)

		l.start(b.command("node", "n"))
		l.says(b.settledRoster(), "is failing: node n is already running")
	})
}

func TestExistingRefusesAMistypedPrefix(t *testing.T) {
	for _, role := range []string{"node", "bare-node", "elector"} {
		inLAN(t, func(l *lan) {
			b := &followedBucket{buckettest.New(l), l}
			b.change(func(c *registry.Cutover) { c.State, c.Fence = registry.CutoverPending, 1 })
			c := b.command(role, "n")
			c.existing = true
			h := l.start(c) // a node creates its database
			l.says(b.settledRoster(), "is ready")
			h.stop()

			c.store = memstore.New(time.Now)
			l.says(l.start(c).failure(), "holds no cluster")
			testutil.Equal(l, "a cluster or a registration", bucket.Inspect(l.Context(), c.store).InUse(), false)
		})
	}
}

// The bucket returns to a time before the hand-over, while the node waits for the first elector.
func TestStartedNodeChecksItsCacheAgain(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		following := b.Get(registry.ClusterKey)
		h := l.start(b.command("bare-node", "n"))
		b.handOver()
		l.says(b.settledRoster(), "is starting")
		b.Put(registry.ClusterKey, following)
		b.settle()
		if err := h.failure(); !errors.Is(err, node.ErrReload) || errors.Is(err, node.ErrDiskNeeded) {
			l.Errorf("the node ends with %v, want a restart", err)
		}
	})
}

func TestRestartedNodeReportsToTheCutover(t *testing.T) {
	inLAN(t, func(l *lan) {
		b := l.followed()
		l.start(b.command("node", "first"))
		c := b.command("node", "second")
		l.start(c).stop()
		b.handOver()
		testutil.Equal(l, "the number of serving nodes", b.settledRoster().In(standby.Serving).Nodes(), 1)
		h := l.start(c)
		testutil.Equal(l, "after the restart, the number of serving nodes", b.settledRoster().In(standby.Serving).Nodes(), 2)

		time.Sleep(20 * time.Minute)
		h.stop()
		l.start(c)
		testutil.Equal(l, "after a much later restart, the number of reports", len(b.settledRoster()), 0)
	})
}

func (l *lan) newKey() string {
	path := l.TempDir() + "/master.key"
	_, err := keyring.GenerateKeyFile(path)
	l.must(err)
	return path
}
