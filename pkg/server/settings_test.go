package server

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// month keeps 30 days, and writes a snapshot in each pass.
var month = map[string]string{"snapshot.restore_window": "720h", "snapshot.threshold_age_minutes": "1"}

func (l *lan) node(name string, st objectstore.Store, file map[string]string) command {
	return command{role: "node", name: name, dir: fastDir(l.T), store: st, file: file}
}

func (l *lan) compactOnce(st objectstore.Store, file map[string]string) {
	l.Helper()
	h := l.start(command{role: "once", dir: fastDir(l.T), store: st, file: file})
	<-h.done
	l.must(h.err)
}

// pastOfWeeks returns the bucket of a stopped cluster that keeps a month, and has a snapshot of
// every third day of the last 18.
func (l *lan) pastOfWeeks() (*memstore.Store, command) {
	st := memstore.New(time.Now)
	c := l.node("a", st, month)
	for range 6 {
		h := l.start(c)
		h.put("v")
		time.Sleep(2 * time.Minute)
		h.stop()
		l.compactOnce(st, month)
		time.Sleep(72 * time.Hour)
	}
	return st, c
}

// history returns the total size of the snapshots and the chunks up to the given bucket's end.
func (l *lan) history(st, upTo objectstore.Store) (size int64) {
	all, err := bucket.List(l.Context(), upTo)
	l.must(err)
	for _, f := range append(all.Chunks, all.Snapshots...) {
		info, _ := st.Stat(l.Context(), f.Key)
		size += info.Size
	}
	return size
}

func (l *lan) set(st objectstore.Store, path, value string) {
	_, err := settings.Update(l.Context(), st, func(d *settings.Document) error {
		d.Put(path, settings.Value{Value: value, From: settings.Command})
		return nil
	})
	l.must(err)
}

func TestRecordedRetentionIsKept(t *testing.T) {
	inLAN(t, func(l *lan) {
		past, first := l.pastOfWeeks()
		short := map[string]string{"snapshot.restore_window": "1h"}
		runs := func(name string, st objectstore.Store, file map[string]string) {
			c := l.node(name, st, file)
			c.compacts = true
			if name == first.name {
				c.dir = (&fleet{dirs: map[string]string{"": first.dir}}).dir(l, "")
			}
			h := l.start(c)
			h.put("v")
			time.Sleep(5 * time.Minute)
			h.stop()
		}
		for _, c := range []struct {
			name    string
			deletes bool
			run     func(st objectstore.Store)
		}{
			{"a compactor without the file", false, func(st objectstore.Store) { l.compactOnce(st, nil) }},
			{"a compactor with another file", false, func(st objectstore.Store) { l.compactOnce(st, short) }},
			{"a replacement without the file", false, func(st objectstore.Store) { runs("b", st, nil) }},
			{"the same node without the file", false, func(st objectstore.Store) { runs("a", st, nil) }},
			{"the document was deleted", false, func(st objectstore.Store) {
				l.must(st.Delete(l.Context(), settings.Key, objectstore.Always()))
				l.compactOnce(st, nil)
			}},
			{"only earlier versions have run", false, func(st objectstore.Store) {
				l.must(st.Delete(l.Context(), settings.Key, objectstore.Always()))
				_, err := registry.New(st, config.DefaultClusterID).UpdateCluster(l.Context(), func(c *registry.Cluster) error {
					c.SetSettings(nil)
					return nil
				})
				l.must(err)
				l.compactOnce(st, nil)
			}},
			{"every file was shortened", true, func(st objectstore.Store) { runs("a", st, short) }},
			{"the setting was removed from every file", true, func(st objectstore.Store) { runs("a", st, map[string]string{}) }},
			{"a command shortened it", true, func(st objectstore.Store) {
				l.set(st, "snapshot.restore_window", "1h")
				l.compactOnce(st, nil)
			}},
		} {
			st := past.Clone()
			c.run(st)
			if before, after := l.history(past, past), l.history(st, past); after < before != c.deletes {
				l.Errorf("%s: %d of %d bytes are left; want a deletion: %v", c.name, after, before, c.deletes)
			}
		}
	})
}

func TestCopiesAndMovesCarryTheSettings(t *testing.T) {
	inLAN(t, func(l *lan) {
		ctx, st, second := l.Context(), memstore.New(time.Now), memstore.New(time.Now)
		h := l.start(l.node("a", st, month))
		h.put("v")
		l.set(st, "quota_mb", "7")
		time.Sleep(settingsEvery + time.Second)
		h.stop()
		want, err := settings.Read(ctx, st)
		l.must(err)

		copier := backup.New(backup.Options{Source: st, Copy: second, ClusterID: config.DefaultClusterID})
		l.must(copier.Pass(ctx)) // it reads only cluster.json
		if got, err := settings.ReadCopy(ctx, second); err != nil || len(got.Values) != 3 || !maps.Equal(got.Values, want.Values) {
			l.Errorf("the copy has %v (%v), want %v", got.Values, err, want.Values)
		}

		l.set(st, "quota_mb", "8") // no Primary runs to mirror it
		_, err = (&backup.Mover{Copier: copier, Step: func(string, ...any) {}}).Move(ctx)
		l.must(err)
		if got, err := settings.Read(ctx, second); err != nil || len(got.Values) != 3 || got.Values["quota_mb"].Value != "8" {
			l.Errorf("the new bucket has %+v (%v), want the file's two settings and a quota of 8", got, err)
		}
	})
}

func TestQuotaAndCompactionChangeWithoutRestart(t *testing.T) {
	inLAN(t, func(l *lan) {
		st := memstore.New(time.Now)
		h := l.start(l.node("a", st, nil))
		kv, first := h.node.API().KV(), h.put("v").Header.Revision
		putLarge := func() error {
			time.Sleep(settingsEvery + time.Second)
			_, err := kv.Put(l.Context(), &pb.PutRequest{Key: []byte("large"), Value: []byte(testutil.Incompressible(700 << 10))})
			return err
		}
		l.must(errors.Join(putLarge(), putLarge()))
		l.set(st, "quota_mb", "1")
		if err := putLarge(); err == nil || !strings.Contains(err.Error(), "space exceeded") {
			l.Errorf("above the new quota: got %v, want a refusal", err)
		}
		l.set(st, "quota_mb", "0")
		l.must(putLarge())

		l.set(st, "compaction_retention", "1m")
		l.set(st, "compaction_interval", "10s")
		time.Sleep(2 * time.Minute)
		_, err := kv.Range(l.Context(), &pb.RangeRequest{Key: []byte("owner"), Revision: first})
		if !errors.Is(err, rpctypes.ErrGRPCCompacted) {
			l.Errorf("reading an old revision: got %v, want it compacted", err)
		}
	})
}

// diagnosis returns the roles and the findings, as read from the bucket.
func (l *lan) diagnosis(st objectstore.Store) string {
	v, err := clusterview.Collect(l.Context(), st, config.DefaultClusterID, nil)
	l.must(err)
	lines := []string{"waiting: " + v.Roles.Waiting(), v.Roles.Compaction(), v.Roles.Pass(time.Now())}
	for _, f := range findings.Fresh(v, time.Now()).Diagnose() {
		lines = append(lines, string(f.Level)+": "+f.What)
	}
	return strings.Join(lines, "\n")
}

// shows checks the diagnosis for some texts. One that begins with ! must be absent.
func (l *lan) shows(st objectstore.Store, texts ...string) {
	l.Helper()
	got := l.diagnosis(st)
	for _, text := range texts {
		if part, absent := strings.CutPrefix(text, "!"); strings.Contains(got, part) == absent {
			l.Errorf("want %q in:\n%s", text, got)
		}
	}
}

func TestStatusNamesAProcessThatDiffers(t *testing.T) {
	inLAN(t, func(l *lan) {
		st := memstore.New(time.Now)
		l.start(l.node("a", st, nil)).put("v")
		c := l.node("b", st, map[string]string{"quota_mb": "1"})
		h := l.start(c)
		l.shows(st, "attention: The settings of node b differ from the cluster's: `quota_mb` is 1 instead of 0", "!node a")
		h.stop()
		c.file = nil
		l.start(c)
		l.shows(st, "!differ")
		l.set(st, "replication.quorum_timeout", "2s")
		l.shows(st, "node a differ", "node b differ")
	})
}

func TestStatusShowsEveryRole(t *testing.T) {
	testutil.Heavy(t)
	inLAN(t, func(l *lan) {
		st := memstore.New(time.Now)
		l.start(command{role: "elector", name: "e1", store: st})
		c := l.node("a", st, nil)
		c.role = "bare-node"
		l.start(c).put("v")
		l.shows(st, "waiting: none", "note: Only one elector is running, e1", "none is running or scheduled", "!attention")

		time.Sleep(31 * time.Minute)
		l.shows(st, "attention: No node runs a compactor")

		second := l.start(command{role: "elector", name: "e2", store: st})
		for range 3 {
			l.compactOnce(st, nil)
			time.Sleep(40 * time.Minute)
			l.shows(st, "waiting: e2", "!Only one", "on a schedule", "nothing to do", "!attention")
		}
		second.stop()
		time.Sleep(time.Hour)
		l.shows(st, "Only one elector", "attention: The compactor has missed a run")
		l.compactOnce(st, nil)
		l.shows(st, "!attention")
	})
}

func TestAReplacedMachineLosesItsSay(t *testing.T) {
	inLAN(t, func(l *lan) {
		st := memstore.New(time.Now)
		old := l.start(l.node("old", st, map[string]string{"quota_mb": "5"}))
		old.put("v")
		old.stop()
		l.start(l.node("new", st, map[string]string{})).put("v")
		for _, want := range []string{"5", ""} {
			if doc, err := settings.Read(l.Context(), st); err != nil || doc.Values["quota_mb"].Value != want {
				l.Errorf("got %+v (%v), want a quota of %q", doc, err, want)
			}
			time.Sleep(absentAfter + 2*settingsEvery)
		}
	})
}

func TestASecondElectorOfOneNameIsRefused(t *testing.T) {
	inLAN(t, func(l *lan) {
		c := command{role: "elector", name: "e", dir: fastDir(t), store: memstore.New(time.Now)}
		first := l.start(c)
		l.hosts.Store(c.name, first) // its port answers
		if _, err := l.try(c); !errors.As(err, new(*Misconfigured)) || !strings.Contains(err.Error(), "--node-id") {
			l.Errorf("the second elector returned %v, want a refusal that names --node-id", err)
		}
		time.Sleep(time.Minute)
		l.must(first.failure())
		l.hosts.Delete(c.name)
		l.must(l.start(c).failure()) // the first seems to be dead
	})
}

func TestARemovedLossWindowClosesAtTheNextStart(t *testing.T) {
	inLAN(t, func(l *lan) {
		st := memstore.New(time.Now)
		c := l.node("a", st, nil)
		for _, step := range []struct {
			file map[string]string
			want bool
		}{
			{map[string]string{"durability.window": "30s"}, true},
			{map[string]string{}, false},
		} {
			c.file = step.file
			h := l.start(c)
			h.put("v")
			time.Sleep(time.Minute)
			cluster, err := registry.New(st, config.DefaultClusterID).Cluster(l.Context())
			if got := cluster.Durability.Local != nil; err != nil || got != step.want {
				l.Errorf("with %v the window is open: %v (%v), want %v", step.file, got, err, step.want)
			}
			l.shows(st, "!attention", "!any more")
			h.stop()
		}
	})
}

func TestStatusNotesTheValuesOfALostFile(t *testing.T) {
	inLAN(t, func(l *lan) {
		st := memstore.New(time.Now)
		c := l.node("a", st, map[string]string{"quota_mb": "5"})
		h := l.start(c)
		h.put("v")
		h.stop()
		c.file = nil
		l.start(c).put("v")
		l.shows(st, "note: The bucket records `quota_mb=5`", "!attention")
	})
}
