package follow

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// whileFollowing runs a test once a follower has written a snapshot and three chunks, before its first pass.
func whileFollowing(t *testing.T, test func(*world, *process)) {
	inWorld(t, func(w *world) {
		p := w.start("first")
		time.Sleep(time.Second)
		w.writeChunks(3)
		test(w, p)
	})
}

func (w *world) wantSnapshots(want int) {
	w.Helper()
	testutil.Equal(w, "the number of etcd's snapshots", w.etcd.state().costs.snapshots, want)
}

func TestExitStoresTheLastWrites(t *testing.T) {
	whileFollowing(t, func(w *world, p *process) {
		w.etcd.write(2)
		time.Sleep(time.Millisecond)
		testutil.Must(w, p.stop())
		w.checkInvariant()
		w.awaitComplaint("it was told to stop")
	})
}

func TestTooLargeValueIsNamed(t *testing.T) {
	whileFollowing(t, func(w *world, _ *process) {
		w.etcd.put("/models/big", strings.Repeat("x", datafile.MaxRecordSize))
		w.etcd.write(1)
		w.awaitComplaint(`key "/models/big"`)
	})
}

func TestExitWithoutTheBucketFails(t *testing.T) {
	whileFollowing(t, func(w *world, p *process) {
		w.bucketDown.Store(true)
		w.writeChunks(1)
		if err := p.stop(); !strings.Contains(fmt.Sprint(err), "are not in the bucket") {
			w.Errorf("the exit's error is %v", err)
		}
	})
}

func TestHandOverEndsTheFollower(t *testing.T) {
	whileFollowing(t, func(w *world, p *process) {
		for _, state := range []registry.CutoverState{registry.CutoverPending, registry.CutoverDone} {
			doc, err := registry.ReadCutover(w.Context(), w.bucket)
			testutil.Must(w, err)
			changed := doc
			changed.State, changed.Fence = state, 1
			testutil.Must(w, registry.SwapCutover(w.Context(), w.bucket, doc, changed))
			last := w.chunk(1)
			w.writeChunks(3)
			testutil.Equal(w, "the last chunk", w.chunk(1), last)
		}
		<-p.exited
		if !errors.Is(p.err, ErrDone) {
			w.Errorf("the exit's error is %v", p.err)
		}
	})
}

func TestOutageOfTheBucketLeavesNoGap(t *testing.T) {
	whileFollowing(t, func(w *world, _ *process) {
		w.start("spare")
		time.Sleep(time.Second)
		w.bucketDown.Store(true)
		w.writeChunks(60)
		w.etcd.compact()
		w.bucketDown.Store(false)
		w.awaitHealthy()
		w.checkInvariant()
		testutil.Equal(w, "the causes of gaps", w.gapCauses(), "")
		testutil.Equal(w, "the writer", w.report().By, "first")
	})
}

func TestDamageIsRepaired(t *testing.T) {
	for name, harm := range map[string]func(*world){
		"a lost chunk":         func(w *world) { w.lose(w.chunk(2)) },
		"a lost last chunk":    func(w *world) { w.lose(w.chunk(1)) },
		"a damaged chunk":      func(w *world) { w.truncate(w.chunk(2)) },
		"a damaged last chunk": func(w *world) { w.truncate(w.chunk(1)) },
		"lost snapshots":       func(w *world) { w.lose(w.objects(objectlog.SnapshotPrefix)...) },
		"damaged snapshots":    func(w *world) { w.truncate(w.objects(objectlog.SnapshotPrefix)...) },
		"a lost cluster.json":  func(w *world) { w.lose(registry.ClusterKey) },
	} {
		t.Run(name, func(t *testing.T) {
			whileFollowing(t, func(w *world, _ *process) {
				harm(w)
				w.awaitHealthy()
				w.writeChunks(1)
				w.awaitHealthy()
				w.checkInvariant()
			})
		})
	}
}

func TestUnreadableChunkIsNoDamage(t *testing.T) {
	for name, end := range map[string]func(w *world, key string){
		"until it can be read": func(w *world, _ string) {
			w.unreadable.Store("")
			w.awaitHealthy()
			w.awaitComparison()
			testutil.Equal(w, "the causes of gaps", w.gapCauses(), "")
			w.wantSnapshots(2) // the first copy and the comparison, but no repair
		},
		"until it is deleted": func(w *world, key string) {
			w.lose(key)
			w.unreadable.Store("")
			w.awaitHealthy()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				followBriefly(w)
				key := w.chunk(2)
				w.unreadable.Store(key)
				w.etcd.write(2)
				w.start("victim")
				w.awaitComplaint(key + " can't be read")
				time.Sleep(5 * time.Minute)
				testutil.Equal(w, "the verdict", w.status().Verdict, findings.Down)
				end(w, key)
				w.checkInvariant()
			})
		})
	}
}

func TestOldUnreadableChunkOnlyShortensTheWindow(t *testing.T) {
	inWorld(t, func(w *world) {
		followBriefly(w)
		w.etcd.write(4)
		w.etcd.compact()
		w.start("victim")
		for range 4 {
			w.writeChunks(6) // enough for a snapshot
		}
		w.awaitHealthy()
		whole := w.status().Window().Since.Revision
		broken := buckettest.Unreadable(w.bucket, buckettest.Symptoms["a 500"], objectlog.ChunkPrefix)
		view, err := clusterview.ReadFollowed(w.Context(), broken)
		testutil.Must(w, err)
		s := findings.OfFollowed(view, time.Now())
		testutil.Equal(w, "the complaints", complaints(s), "")
		if since := s.Window().Since.Revision; since <= whole {
			w.Errorf("the window begins at revision %d, want it after %d", since, whole)
		}
	})
}

func TestRepairDeletesOnlyDamagedObjects(t *testing.T) {
	whileFollowing(t, func(w *world, _ *process) {
		before, damaged := w.objects(""), w.chunk(2)
		w.truncate(damaged)
		w.awaitHealthy()
		after := w.objects("")
		deleted := slices.DeleteFunc(before, func(key string) bool { return slices.Contains(after, key) })
		testutil.Equal(w, "the deleted objects", strings.Join(deleted, " "), damaged)
	})
}

func TestRepairSparesAnObjectThatWasPutBack(t *testing.T) {
	whileFollowing(t, func(w *world, _ *process) {
		w.etcdDown.Store(true)
		putBack := w.truncate(w.chunk(2))
		w.awaitComplaint("missing or can't be read")
		time.Sleep(time.Minute)
		putBack()
		w.etcdDown.Store(false)
		w.awaitHealthy()
		w.checkInvariant()
		testutil.Equal(w, "the causes of gaps", w.gapCauses(), "")
	})
}

func TestComparisonIsDaily(t *testing.T) {
	whileFollowing(t, func(w *world, p *process) {
		w.awaitComparison()
		testutil.Must(w, p.stop())
		w.wantSnapshots(2)
		for _, c := range []struct {
			absence   time.Duration
			snapshots int
		}{{compareEvery - time.Hour, 2}, {time.Hour, 3}} {
			time.Sleep(c.absence)
			p = w.start("first")
			time.Sleep(5 * passInterval)
			testutil.Must(w, p.stop())
			w.wantSnapshots(c.snapshots)
		}
	})
}

// Neither the watch nor the samples show this difference.
func TestComparisonStopsAtADifference(t *testing.T) {
	inWorld(t, func(w *world) {
		w.etcd.put("rarely written", "value")
		p := w.start("first")
		w.writeChunks(2)
		w.etcd.corrupt("rarely written")
		w.awaitComplaint("they have 1 difference")

		objects := w.objects("")
		w.start("spare")
		w.writeChunks(60)
		testutil.Equal(w, "the objects after the stop", fmt.Sprint(w.objects("")), fmt.Sprint(objects))
		testutil.Equal(w, "the compactor's passes", p.passes.Load(), 0)
	})
}

// Otherwise the last backup of a lost etcd would expire.
func TestRetentionWaitsForEtcd(t *testing.T) {
	whileFollowing(t, func(w *world, p *process) {
		w.awaitComparison()
		w.etcdDown.Store(true)
		time.Sleep(etcdfollower.Patience(DefaultInterval))
		w.etcd.restore(2) // it answers again, but without its data
		w.etcdDown.Store(false)
		w.awaitComplaint("is back at revision 2")
		passes := p.passes.Load()
		time.Sleep(5 * passInterval)
		testutil.Equal(w, "the compactor's passes since", p.passes.Load()-passes, 0)
	})
}

func TestRetentionFreesOldChunks(t *testing.T) {
	whileFollowing(t, func(w *world, _ *process) {
		early := w.chunk(2)
		w.writeChunks(20)
		time.Sleep(time.Hour + 2*passInterval)
		if _, err := w.bucket.Stat(w.Context(), early); !bucket.Gone(err) {
			w.Errorf("asking for %s, whose retention has ended, the error is %v", early, err)
		}
		w.awaitHealthy()
	})
}

func TestEtcdThatWasBehindIsComparedInFull(t *testing.T) {
	for _, restored := range []bool{false, true} {
		t.Run(fmt.Sprint("restored=", restored), func(t *testing.T) {
			inWorld(t, func(w *world) {
				for i := range sampleKeys {
					w.etcd.put(fmt.Sprint("a", i), "so that no sample has the key z")
				}
				w.etcd.put("z", "value")
				p := w.start("first")
				w.writeChunks(2)
				w.awaitComparison()
				good := w.etcd.state()
				w.etcd.restore(2)
				w.awaitComplaint("is back at revision 2")
				testutil.Must(w, p.stop())

				w.etcd.change(func(s *modelState) { s.history, s.keys = good.history, good.keys })
				if restored {
					w.etcd.corrupt("z")
				}
				w.start("successor")
				if restored {
					w.awaitComplaint("they have 1 difference")
				} else {
					w.awaitHealthy()
				}
				w.wantSnapshots(3)
			})
		})
	}
}

func TestChangedUsersAndMembersAreStored(t *testing.T) {
	whileFollowing(t, func(w *world, _ *process) {
		w.awaitComparison()
		w.etcd.change(func(s *modelState) {
			s.users = []string{"alice"}
			s.members = append(s.members, &pb.Member{ID: 2, Name: "m2", PeerURLs: []string{"http://m2:2380"}})
		})
		w.awaitComplaint("users or roles have changed")
		w.writeChunks(20)
		w.awaitHealthy()
		s, err := loadState(w.Context(), replay.Source{Store: w.bucket})
		testutil.Must(w, err)
		testutil.Equal(w, "the bucket's users", fmt.Sprint(s.users.Users()), "[alice]")
		testutil.Equal(w, "the bucket's members", len(w.report().Record.Members), 2)
	})
}

func TestLearnerIsStoredApart(t *testing.T) {
	whileFollowing(t, func(w *world, _ *process) {
		w.etcd.change(func(s *modelState) {
			s.members = append(s.members, &pb.Member{ID: 2, Name: "m2", PeerURLs: []string{"http://m2:2380"}, IsLearner: true})
		})
		w.awaitComparison()
		doc := w.report().Record
		testutil.Equal(w, "the number of members", len(doc.Members), 1)
		testutil.Equal(w, "the learners", fmt.Sprint(doc.Learners), fmt.Sprint([]registry.Member{{ID: 2, Name: "m2", PeerURLs: []string{"http://m2:2380"}}}))
	})
}

func TestUnstorableRevisionsCostFewSnapshots(t *testing.T) {
	whileFollowing(t, func(w *world, _ *process) {
		for range 100 {
			w.etcd.change(func(s *modelState) {
				next := s.revision() + 1
				s.commit(s.putEvent("twice", "", 0), del("twice", next))
			})
			w.writeChunks(1)
		}
		w.awaitHealthy()
		w.checkInvariant()
		if last := record.Revision(w.etcd.state().revision()); !w.record().Lacks(last - 2) {
			w.Errorf("revision %d, which changes a key twice, is in none of the gaps %v", last-2, w.record().Gaps)
		}
	})
}

// The bucket answers the spare first. Only the writer has the revisions that etcd has compacted meanwhile.
func TestSpareThatStartsAroundAnOutageLeavesTheWriter(t *testing.T) {
	for name, c := range map[string]struct{ spareWaits, writerWaits time.Duration }{
		"during the outage": {time.Minute, time.Minute},
		"just after it":     {0, DefaultInterval},
	} {
		t.Run(name, func(t *testing.T) {
			whileFollowing(t, func(w *world, writer *process) {
				w.bucketDown.Store(true)
				w.writeChunks(40)
				w.etcd.compact()
				writer.freeze(c.spareWaits + c.writerWaits)
				time.AfterFunc(c.spareWaits, func() { w.bucketDown.Store(false) })
				w.start("spare")
				time.Sleep(c.spareWaits + c.writerWaits)
				w.awaitHealthy()
				testutil.Equal(w, "the writer", w.report().By, "first")
				testutil.Equal(w, "the causes of gaps", w.gapCauses(), "")
			})
		})
	}
}

func TestNewFollowerSoonReplacesAWriterThatIsGone(t *testing.T) {
	for name, c := range map[string]struct {
		end   func(*process)
		delay time.Duration
	}{
		"it has died":   {(*process).kill, 4 * DefaultInterval},
		"it has exited": {func(p *process) { p.cancel() }, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			whileFollowing(t, func(w *world, p *process) {
				c.end(p)
				time.Sleep(2 * etcdfollower.Patience(DefaultInterval))
				w.start("successor")
				time.Sleep(c.delay)
				testutil.Equal(w, "the writer", w.report().By, "successor")
			})
		})
	}
}

func TestRestoreWindowReachesAcrossGaps(t *testing.T) {
	inWorld(t, func(w *world) {
		first := record.Revision(w.etcd.state().revision())
		for range 3 {
			followBriefly(w)
			w.etcd.write(4)
			w.etcd.compact()
			s := w.status()
			testutil.Equal(w, fmt.Sprintf("with %d gaps, the window's start", len(s.Gaps)), s.Window().Since.Revision, first)
			testutil.Equal(w, "the number of snapshots before the window", len(s.Window().Snapshots), 0)
		}

		gaps := w.status().Gaps
		for _, key := range w.objects(objectlog.ChunkPrefix) {
			if key <= objectlog.ChunkKey(gaps[0].After) {
				w.lose(key)
			}
		}
		testutil.Equal(w, "without the first chunks, the window's start", w.status().Window().Since.Revision, gaps[0].Before)
	})
}
