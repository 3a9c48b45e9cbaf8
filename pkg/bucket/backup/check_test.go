package backup_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

type unordered struct{ objectstore.Store }

func (u unordered) List(ctx context.Context, prefix, after string, limit int) (objectstore.Page, error) {
	page, err := u.Store.List(ctx, prefix, after, limit)
	slices.Reverse(page.Objects)
	return page, err
}

type unconditional struct{ objectstore.Store }

func (u unconditional) Put(ctx context.Context, key string, body []byte, _ objectstore.Condition) (objectstore.Version, error) {
	return u.Store.Put(ctx, key, body, objectstore.Always())
}

type refusing struct {
	objectstore.Store
	refusal error
}

func (r refusing) Put(context.Context, string, []byte, objectstore.Condition) (objectstore.Version, error) {
	return "", r.refusal
}

func TestUnfitSecondBucket(t *testing.T) {
	for want, second := range map[error]objectstore.Store{
		objectstore.ErrUnordered: unordered{memstore.New(nil)}, objectstore.ErrNoConditionalWrites: unconditional{memstore.New(nil)},
	} {
		for range 2 {
			_, err := backup.New(backup.Options{Source: buckettest.Long(t).Store, Copy: second, ClusterID: "demo"}).Once(t.Context())
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	}
}

// A server answers "not implemented" to a condition that it lacks, but also to each write that asks for KMS.
func TestUnimplementedWriteNamesBothCauses(t *testing.T) {
	second := refusing{memstore.New(nil), objectstore.Errorf(objectstore.ErrPermanent, "put", "", "the server's words: %w", errors.ErrUnsupported)}
	_, err := backup.New(backup.Options{Source: buckettest.Long(t).Store, Copy: second, ClusterID: "demo"}).Once(t.Context())
	for _, want := range []string{"If-None-Match", "encryption", "the server's words"} {
		testutil.Contains(t, "the error", fmt.Sprint(err), want)
	}
}

func TestCopyIsCheckedAndRefilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, second := buckettest.Long(t).Store, memstore.New(time.Now)
		c := backup.New(backup.Options{Source: source, Copy: second, ClusterID: "demo", Report: true})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go c.Run(ctx)
		broken := func(after time.Duration) bool {
			time.Sleep(after)
			r, err := scrub.Read(ctx, source, scrub.CopyKey)
			if err != nil || r == nil || r.ReadWhole.IsZero() {
				t.Fatalf("%+v, %v", r, err)
			}
			return r.Broken
		}
		if broken(10*time.Minute + time.Second) {
			t.Error("an intact copy counts as broken")
		}
		must(t, second.Delete(ctx, objectlog.ChunkKey(13), objectstore.Always()))
		if c.Prove(ctx) == nil || !broken(time.Hour) {
			t.Error("the missing chunk went unnoticed")
		}
		if broken(time.Hour) {
			t.Error("the chunk was not copied again")
		}
	})
}

func TestAgesSurviveACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ctx := buckettest.New(t), t.Context()
		b.Store = memstore.New(time.Now)
		b.Seal(1)
		b.Documents("demo", 1, 0)
		b.Put(bucket.PinKey("first", 1, time.Now(), 8*24*time.Hour), b.Encode(0, b.At(0, 1)))
		expires, second := time.Now().Add(8*24*time.Hour), memstore.New(time.Now)
		tidier := compactor.New(compactor.Options{Store: second, ClusterID: "demo", ID: "test", Retention: time.Hour, Keep: 2, KeepDaily: 7})
		for day := range 6 {
			b.Write("a")
			b.Flush()
			b.Snapshot(0, record.Revision(b.Sent))
			time.Sleep(24 * time.Hour)
			if day >= 4 {
				_, err := backup.New(backup.Options{Source: b.Store, Copy: second, ClusterID: "demo"}).Once(ctx)
				must(t, errors.Join(err, tidier.Tidy(ctx)))
			}
		}
		p, err := bucket.FindPin(ctx, second, "first")
		if n := len(list(t, second).Snapshots); err != nil || n != 6 || !p.Expires().Equal(expires) {
			t.Errorf("%d of 6 daily snapshots, and the pin ends at %v instead of %v (%v)", n, p.Expires(), expires, err)
		}
	})
}

func TestMissingKeyIsNoDamage(t *testing.T) {
	inKeyedWorld(t, func(w *keyedWorld) {
		w.switchOn()
		w.write()
		r, err := scrub.New(scrub.Options{Store: w.Store, ClusterID: "demo"}).Check(context.Background(), scrub.Whole)
		if !errors.Is(err, datafile.ErrKey) {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

func TestCopyAndCheckYieldToThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.chunks(600)
		var refused atomic.Int64
		o := w.options()
		o.Source = fault.New(o.Source, buckettest.Throttle(40, &refused))
		o.Copy = fault.New(o.Copy, buckettest.Throttle(20, &refused))
		c := backup.New(o)
		for i, step := range []func(context.Context) error{c.Pass, c.Prove} {
			must(t, step(t.Context()))
			if n := refused.Swap(0); n > 400 {
				t.Errorf("step %d: %d refusals, want at most 400", i, n)
			}
		}
		if got := w.checkCopy(); got != w.end() {
			t.Errorf("the copy ends at %d, want %d", got, w.end())
		}
	})
}
