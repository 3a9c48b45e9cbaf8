package follow

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/internal/etcd/remote"
	"github.com/netsy-io/netsy/internal/status/findings"
	"github.com/netsy-io/netsy/pkg/record"
)

// largerThanAnyDisk is the size of a database for whose snapshot no machine has room.
const largerThanAnyDisk = 1 << 60

func (w *world) setDatabaseSize(size int64) {
	w.etcd.change(func(s *modelState) { s.size = size })
}

func TestBacklogLimit(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, c := range []struct {
		size, room int64
		want       record.Revision
	}{
		{0, gib, cheapBacklog},
		{40 * mib, gib, cheapBacklog},
		{256 * mib, gib, 25_000},
		{gib, 2 * gib, 50_000},
		{gib, 2*gib - 1, backlogWithoutRoom}, // values that don't compress would leave the conversion no room
		{40 * mib, 0, backlogWithoutRoom},
		{9 * gib, 100 * gib, 150_000},
		{9 * gib, 0, 150_000},
	} {
		got := backlogLimit(remote.Database{Size: c.size, InUse: c.size}, c.room)
		testutil.Equal(t, fmt.Sprintf("the limit for %d MiB, with room for %d", c.size/mib, c.room/mib), got, c.want)
	}
}

func TestBacklogBytesLimit(t *testing.T) {
	const mib = 1 << 20
	for size, want := range map[int64]int64{0: 64 * mib, 384 * mib: 64 * mib, 1500 * mib: 250 * mib} {
		got, _ := backlogBytesLimit(remote.Database{Size: size}, size)
		testutil.Equal(t, fmt.Sprintf("the limit for %d MiB", size/mib), got, want)
	}
}

// A database that is mostly history converts to almost nothing, so its snapshot succeeds on a disk that barely holds it.
func TestBacklogBytesLimitAppliesIfTheDownloadFits(t *testing.T) {
	const size = 300 << 20
	for room, want := range map[int64]bool{0: false, size - 1: false, size: true, 2 * size: true} {
		_, got := backlogBytesLimit(remote.Database{Size: size, InUse: size}, room)
		testutil.Equal(t, fmt.Sprintf("whether the limit applies with room for %d bytes", room), got, want)
	}
}

// writeSteadily writes 500 revisions a second.
func (w *world) writeSteadily(d time.Duration) {
	for range d / time.Second {
		w.etcd.write(500)
		time.Sleep(time.Second)
	}
}

func TestLargeEtcdHasNoGapAfterATakeOver(t *testing.T) {
	for name, replace := range map[string]func(*world, *process){
		"a restart": func(w *world, p *process) {
			testutil.Must(w, p.stop())
			w.writeSteadily(time.Minute)
			w.start("first")
		},
		// The writer dies just after a report and before an upload, which makes the longest backlog.
		"a spare": func(w *world, p *process) {
			w.start("spare")
			for reported := w.report().At; w.report().At.Equal(reported); {
				time.Sleep(time.Second)
			}
			w.etcd.write(500 * int(DefaultInterval/time.Second))
			p.kill()
			for w.report().By != "spare" {
				w.writeSteadily(time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			whileFollowing(t, func(w *world, p *process) {
				w.awaitComparison()
				w.setDatabaseSize(1_500_000_000)
				replace(w, p)
				w.awaitHealthy()
				testutil.Equal(w, "the causes of gaps", w.gapCauses(), "")
				w.wantSnapshots(2)
			})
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

func TestBacklogOfLargeValues(t *testing.T) {
	const (
		backlog  = cheapBacklog + 5*watchBatch
		database = 600 << 20
	)
	for name, c := range map[string]struct {
		valueSize int
		frozen    bool // instead of restarted
		noRoom    bool
		wantGap   string
	}{
		"Kubernetes' values":      {valueSize: 3400},
		"a fifth of the database": {valueSize: 5000, wantGap: causeBacklog},
		"under a running watch":   {valueSize: 5000, frozen: true},
		"without room":            {valueSize: 5000, noRoom: true},
	} {
		t.Run(name, func(t *testing.T) {
			whileFollowing(t, func(w *world, p *process) {
				w.awaitComparison()
				w.setDatabaseSize(database)
				if c.frozen {
					p.freeze(2 * DefaultInterval)
					w.writeChunks(1)
				} else {
					testutil.Must(w, p.stop())
				}
				// Only the sampled revisions are large, which keeps the test small.
				w.etcd.write(backlog - sampleRevisions)
				value := strings.Repeat("v", c.valueSize)
				for range sampleRevisions {
					w.etcd.put("large", value)
				}
				if !c.frozen {
					p = w.newProcess("first")
					if c.noRoom {
						p.dir = filepath.Join(w.dir, "missing")
					}
					p.start()
				}
				w.awaitCaughtUp()
				testutil.Equal(w, "the causes of gaps", w.gapCauses(), c.wantGap)
				if decoded := w.etcd.state().costs.decoded; c.wantGap != "" && decoded >= backlog {
					w.Errorf("etcd has decoded %d revisions for a backlog of %d", decoded, backlog)
				}
			})
		})
	}
}

// Repeating the sample would time out again, and the backup would never continue.
func TestSampleThatTimesOutLeadsToASnapshot(t *testing.T) {
	whileFollowing(t, func(w *world, p *process) {
		w.awaitComparison()
		w.setDatabaseSize(600 << 20)
		testutil.Must(w, p.stop())
		w.etcd.write(cheapBacklog + watchBatch)
		p = w.newProcess("first")
		p.responseDelay.Store(int64(2 * silenceTimeout))
		p.start()
		w.awaitCaughtUp()
		testutil.Equal(w, "the causes of gaps", w.gapCauses(), causeBacklog)
	})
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
