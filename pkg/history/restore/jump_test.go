package restore

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/bootstrap"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestAbove(t *testing.T) {
	times := []time.Time{{}, clockStart, clockStart.Add(time.Second), clockStart.AddDate(1, 0, 0), clockStart.AddDate(4, 0, 0)}
	for _, rev := range []record.Revision{0, 1, 1e6, 1e11, 3e12} {
		for _, epoch := range []record.Epoch{0, 7, 1e11} {
			var before record.Pos
			for _, now := range times {
				to, err := Past{Revision: rev, Epoch: epoch, Written: clockStart}.Above(now)
				if err != nil || to.Revision < rev+jumpMargin || to.Epoch <= epoch || to.Revision < before.Revision || to.Epoch < before.Epoch {
					t.Errorf("above %d@%d at %v: %v after %v, %v", rev, epoch, now, to, before, err)
				}
				before = to
			}
		}
	}
	if to, err := (Past{}).Above(clockStart.AddDate(50, 0, 0)); err != nil {
		t.Errorf("in fifty years: %v, %v", to, err)
	}
	if to, err := (Past{}).Above(clockStart.AddDate(60, 0, 0)); err == nil {
		t.Errorf("by a clock that is decades ahead: %v", to)
	}
	for _, rev := range []record.Revision{maxJump - 1, 1<<63 - 1} {
		if to, err := (Past{Revision: rev}).Above(clockStart); err == nil {
			t.Errorf("above %d: %v", rev, to)
		}
	}
}

// Wherever a history stands in relation to the clock, and however long ago it stopped, a jump clears it by the margin, and
// a later jump clears a cluster that began with the first and has written at the clock's rate since.
func TestLaterJumpEndsHigher(t *testing.T) {
	const day = 24 * time.Hour
	written := clockStart.AddDate(1, 0, 0)
	for lead := -3 * jumpStep; lead <= 3*jumpStep; lead += jumpMargin / 2 {
		for _, offset := range []record.Revision{-1, 0, 1} {
			past := Past{Revision: clockRevision(written) + lead + offset, Written: written}
			first, err := past.revisionAbove(written)
			if err != nil || first < past.Revision+jumpMargin || first >= max(past.Revision+jumpMargin, clockRevision(written))+jumpStep {
				t.Errorf("%+v jumps to %d (error: %v), want a margin above it, with no needless step", past, first, err)
			}
			for _, wait := range []time.Duration{time.Second, time.Hour, 5 * day, 6 * day, 12 * day, 400 * day} {
				want := first + record.Revision(wait/time.Second)*revisionsPerSecond
				if got, err := past.revisionAbove(written.Add(wait)); err != nil || got != want {
					t.Errorf("%+v jumps to %d after %v (error: %v), want %d", past, got, wait, err, want)
				}
			}
		}
	}
}

func TestJumpKeepsItsMarginWithoutATrueDate(t *testing.T) {
	now := clockStart.AddDate(1, 0, 0)
	for _, written := range []time.Time{{}, now.AddDate(1, 0, 0)} {
		past := Past{Revision: clockRevision(now), Written: written}
		if got, err := past.revisionAbove(now); err != nil || got != past.Revision+jumpStep {
			t.Errorf("%+v jumps to %d (error: %v), want one step", past, got, err)
		}
	}
}

// An operator may have bumped a followed etcd beyond the limit of a jump in Netsy. It must still be restorable as an etcd.
func TestJumpTargetOfEtcdHasNoLimit(t *testing.T) {
	if got, err := JumpTarget(t.Context(), memstore.New(nil), Past{Revision: 4e12}); err != nil || got < 4e12+jumpMargin {
		t.Errorf("got %d (error: %v), want a margin above 4e12", got, err)
	}
}

// A cluster that has just jumped is restored twice. The second restore must clear the first one's writes.
func TestSecondRestoreOfAClusterThatHasJumped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(clockStart.AddDate(1, 0, 0)))
		jumped, c, _, _ := begun(t, Options{Source: buckettest.Long(t).Store, Target: Target{Revision: 9}, Jump: true})
		o, seen := Options{Source: jumped, Target: Target{Revision: c.Origin}, Jump: true}, c.Origin
		for _, wait := range []time.Duration{time.Minute, time.Minute, 7 * 24 * time.Hour} {
			time.Sleep(wait)
			seen += record.Revision(wait/time.Second) * 1000
			_, next, _, _ := begun(t, o)
			if next.Origin <= seen {
				t.Errorf("%v later, a restore begins at %d, want more than %d", wait, next.Origin, seen)
			}
			seen = next.Origin
		}
	})
}

// A nightly file is restored, and an hour later the bucket from which it was made, or the other way round. The second
// cluster must clear the first one's writes, whether or not the bucket's own history is ahead of the clock.
func TestRestoreOfAFileAndOfItsBucket(t *testing.T) {
	for _, hasJumped := range []bool{false, true} {
		for _, keepRevisions := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(clockStart.AddDate(1, 0, 0)))
				original := Options{Source: buckettest.Long(t).Store, Target: Target{Revision: 17}, Jump: true}
				if hasJumped {
					st, c, _, _ := begun(t, original)
					original.Source, original.Target.Revision = st, c.Origin
				}
				nightly := original
				nightly.Jump = !keepRevisions
				st, made, _ := published(t, nightly)
				file := Options{Source: st, Target: Target{Revision: made.Last.Revision}, Jump: true, Past: Past{InFile: true}}
				seen := made.Last.Revision // by a cluster that has begun with the file itself
				for i, o := range []Options{file, original, file, file} {
					time.Sleep(time.Hour)
					_, next, _, _ := begun(t, o)
					if seen += 3600 * 1000; next.Origin <= seen {
						t.Errorf("jumped %v, kept revisions %v: restore %d begins at %d, want more than %d", hasJumped, keepRevisions, i, next.Origin, seen)
					}
					seen = next.Origin
				}
			})
		}
	}
}

func TestJumpFromAFileThatHasJumped(t *testing.T) {
	written := clockStart.AddDate(1, 0, 0)
	end := clockRevision(written) + jumpStep
	for _, c := range []struct {
		name string
		seen record.Revision
		wait time.Duration
		want record.Revision
	}{
		{"an hour later", end, time.Hour, end + 3600*revisionsPerSecond},
		{"at once", end, 0, end + revisionsPerSecond},
		{"by a clock that is behind", end, -time.Hour, end + revisionsPerSecond},
		{"clients have seen more elsewhere", end + 1, 0, end + jumpStep},
	} {
		got, err := Past{Revision: c.seen, Written: written, InFile: true, jumpEnd: end}.revisionAbove(written.Add(c.wait))
		if err != nil || got != c.want {
			t.Errorf("%s: got %d (error: %v), want %d", c.name, got, err, c.want)
		}
	}
}

// begun restores into a new bucket, and returns the bucket and the initial cluster.json that an elector creates there.
func begun(t *testing.T, o Options) (objectstore.Store, registry.Cluster, Result, []record.Record) {
	t.Helper()
	into, res, recs := published(t, o)
	c, err := bootstrap.New(bootstrap.Options{Store: into, Registry: registry.New(into, "demo"), Snapshots: snapshot.New(into, snapshot.Options{})}).EnsureCluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return into, c, res, recs
}

// published restores into a new bucket, which then holds only the snapshot, as a file does.
func published(t *testing.T, o Options) (objectstore.Store, Result, []record.Record) {
	t.Helper()
	d, res, err := Make(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	var recs []record.Record
	if err := d.Each(func(r *record.Record) error { recs = append(recs, *r); return nil }); err != nil {
		t.Fatal(err)
	}
	into := memstore.New(nil)
	if _, err := snapshot.New(into, snapshot.Options{}).Publish(t.Context(), d, nil); err != nil {
		t.Fatal(err)
	}
	return into, res, recs
}

// For every target revision, the restored state is correct, and the cluster starts above every revision that the source
// may have acknowledged. The fake clock is in the year 2000, so the clock adds nothing.
func TestJumpClearsTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := buckettest.Long(t)
		for rev := record.Revision(5); rev <= 17; rev++ {
			into, c, res, recs := begun(t, Options{Source: b.Store, Target: Target{Revision: rev}, Jump: true})
			if c.Origin < 17+jumpMargin || c.CompactionRevision != c.Origin || c.Epoch <= 4 || res.Kept.Revision != rev {
				t.Errorf("to %d: %+v begins %+v", rev, res, c)
			}
			internal := func(r record.Record) bool { return r.Internal() }
			same := func(a, b record.Record) bool {
				return a.Pos() == b.Pos() && a.Version == b.Version && string(a.Key) == string(b.Key) && string(a.Value) == string(b.Value)
			}
			if got, want := slices.DeleteFunc(recs, internal), slices.DeleteFunc(b.At(rev, rev), internal); !slices.EqualFunc(got, want, same) {
				t.Errorf("to %d: %v, want %v", rev, got, want)
			}
			_, again, _, _ := begun(t, Options{Source: into, Target: Target{Revision: c.Origin}, Jump: true})
			if again.Origin < c.Origin+jumpMargin || again.Epoch <= c.Epoch {
				t.Errorf("to %d, and again from there: %+v after %+v", rev, again, c)
			}
		}
	})
}

// A second restore from the same source jumps above the first restored cluster's revisions, although the source has no
// record of them.
func TestSecondRestoreFromOneSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(clockStart.AddDate(1, 0, 0)))
		for _, jump := range []bool{true, false} {
			o := Options{Source: buckettest.Long(t).Store, Target: Target{Revision: 9}, Jump: jump}
			_, first, _, _ := begun(t, o)
			time.Sleep(time.Minute)
			_, second, _, _ := begun(t, o)
			if second.Epoch < first.Epoch+60 || jump && second.Origin < first.Origin+60*1000 {
				t.Errorf("%+v a minute after %+v", second, first)
			}
		}
	})
}

// The bucket refuses the last chunk, whose KMS key is disabled. An earlier moment doesn't need it.
func TestJumpClearsARefusedEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := buckettest.Long(t)
		last, err := objectlog.LastSlot(t.Context(), b.Store)
		if err != nil {
			t.Fatal(err)
		}
		st := fault.New(b.Store, fault.If(fault.Ops(objectlog.ChunkKey(last), "get"), fault.Fail(objectstore.ErrPermanent)))
		if got, err := JumpTarget(t.Context(), st, Past{Revision: 6}); err != nil || got < last+jumpMargin {
			t.Errorf("got %d (error: %v), want a margin above %d", got, err, last)
		}
	})
}

func TestEpochNeverGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := buckettest.Long(t)
		b.Remove(objectlog.ChunkKey(13)) // a gap doesn't hide the end
		for known, above := range map[record.Epoch]record.Epoch{0: 4, 50: 50} {
			_, c, res, _ := begun(t, Options{Source: b.Store, Target: Target{Revision: 6}, Past: Past{Epoch: known}})
			if c.Epoch <= above || c.Origin != 6 || res.Last.Epoch != 1 {
				t.Errorf("%+v begins %+v, want an epoch above %d", res, c, above)
			}
		}
	})
}
