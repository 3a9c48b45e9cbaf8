package follow

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// largerThanAnyDisk is the size of a database for whose snapshot no machine has room.
const largerThanAnyDisk = 1 << 60

func (w *world) setDatabaseSize(size int64) {
	w.etcd.change(func(s *modelState) { s.size = size })
}

// The limits don't depend on the size of etcd's database, or of its values.
func TestBacklogLimits(t *testing.T) {
	for _, c := range []struct {
		database, backlog int64
		watched           bool
	}{
		{1 << 20, cheapBacklog, true},
		{1 << 20, cheapBacklog + 1, false},
		{256 << 20, cheapBacklog + 1, false},
		{largerThanAnyDisk, backlogWithoutRoom, true},
		{largerThanAnyDisk, backlogWithoutRoom + 1, false},
	} {
		inWorld(t, func(w *world) {
			w.setDatabaseSize(c.database)
			server, port := w.newProcess("first").serveEtcd()
			defer server.Stop()
			dial := func(ctx context.Context, _ string) (net.Conn, error) { return port.DialContext(ctx) }
			etcd, err := remote.New(remote.Config{Endpoints: []string{"http://127.0.0.1:2379"}, Dialer: dial})
			testutil.Must(w, err)
			defer etcd.Close()
			err = New(Options{Dir: w.dir}).checkBacklog(w.Context(), etcd, 1, 1+record.Revision(c.backlog))
			if isGap := errors.As(err, new(*gapError)); (err == nil) != c.watched || isGap == c.watched {
				w.Errorf("%+v: the error is %v", c, err)
			}
		})
	}
}

// A snapshot would use the same slow link, and leave a gap.
func TestWatchThatKeepsReceivingIsKept(t *testing.T) {
	whileFollowing(t, func(w *world, p *process) {
		w.awaitComparison()
		p.responseDelay.Store(int64(time.Second))
		w.etcd.write(2 * cheapBacklog)
		time.Sleep(time.Minute)
		w.awaitHealthy()
		testutil.Equal(w, "the causes of gaps", w.gapCauses(), "")
	})
}

func TestLongBacklogIsNotWatched(t *testing.T) {
	for name, beAway := range map[string]func(*world, *process, func()){
		"a restart": func(w *world, p *process, meanwhile func()) {
			testutil.Must(w, p.stop())
			meanwhile()
			w.start("first")
		},
		"a freeze": func(w *world, p *process, meanwhile func()) {
			p.freeze(2 * DefaultInterval) // too short for a timeout to end the watch
			w.writeChunks(1)
			meanwhile()
		},
	} {
		t.Run(name, func(t *testing.T) {
			whileFollowing(t, func(w *world, p *process) {
				const backlog = cheapBacklog + 3*watchBatch
				w.awaitComparison()
				beAway(w, p, func() { w.etcd.write(backlog) })
				w.awaitHealthy()
				testutil.Equal(w, "the causes of gaps", w.gapCauses(), causeBacklog)
				if decoded := w.etcd.state().costs.decoded; decoded > 3*backlog {
					w.Errorf("etcd has decoded %d revisions for a backlog of %d", decoded, backlog)
				}
			})
		})
	}
}

// awaitCaughtUp waits for etcd's last revision, whatever else the status complains of.
func (w *world) awaitCaughtUp() {
	w.until("the bucket has caught up", func(s findings.FollowedReport) string {
		if int64(s.Follower.Revision) < w.etcd.state().revision() {
			return "it is behind. " + complaints(s)
		}
		return ""
	})
}

func TestWithoutRoomTheWatchGoesOnAndTheComparisonWaits(t *testing.T) {
	whileFollowing(t, func(w *world, p *process) {
		w.setDatabaseSize(largerThanAnyDisk)
		w.awaitComplaint("has no room")
		testutil.Equal(w, "the verdict", w.status().Verdict, findings.Degraded)
		w.writeChunks(2)
		w.checkInvariant()
		w.wantSnapshots(1)

		w.setDatabaseSize(1 << 20)
		w.awaitComparison()
		w.awaitHealthy()
	})
}

func TestWithoutRoomALongerBacklogIsWatched(t *testing.T) {
	whileFollowing(t, func(w *world, p *process) {
		testutil.Must(w, p.stop())
		w.etcd.write(2 * cheapBacklog)
		p = w.newProcess("first")
		p.dir = filepath.Join(w.dir, "missing")
		p.start()
		w.awaitCaughtUp()
		testutil.Equal(w, "the causes of gaps", w.gapCauses(), "")
	})
}

func TestWithoutRoomTheFirstCopyWaits(t *testing.T) {
	inWorld(t, func(w *world) {
		w.setDatabaseSize(largerThanAnyDisk)
		w.start("first")
		w.awaitComplaint("has no room")
		time.Sleep(5 * time.Minute)
		w.wantSnapshots(0)

		w.setDatabaseSize(1 << 20)
		time.Sleep(2 * DefaultInterval)
		w.checkInvariant()
	})
}

func TestSlowSnapshotStopsBeforeEtcdsQuota(t *testing.T) {
	whileFollowing(t, func(w *world, _ *process) {
		const quota = 100 << 20
		w.etcd.change(func(s *modelState) {
			s.size, s.quota = 70<<20, quota
			s.snapshotTime, s.growth = time.Minute, 1<<20
		})
		w.awaitComplaint("is near its quota")
		if size := w.etcd.state().size; size > quota*95/100 {
			w.Errorf("etcd's database has grown to %d MiB", size>>20)
		}
		w.writeChunks(2)
		w.checkInvariant()
	})
}

func TestProxyIsRefused(t *testing.T) {
	inWorld(t, func(w *world) {
		w.etcd.change(func(s *modelState) {
			s.members = []*pb.Member{{Name: "proxy", ClientURLs: []string{"127.0.0.1:23790"}}}
		})
		p := w.start("first")
		time.Sleep(time.Second)
		if err := p.stop(); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "gRPC proxy") {
			w.Errorf("the exit's error is %v", err)
		}
		testutil.Equal(w, "the bucket's objects", len(w.objects("")), 0)
	})
}
