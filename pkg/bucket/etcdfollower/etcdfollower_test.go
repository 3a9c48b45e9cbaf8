package etcdfollower

import (
	"errors"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestReportIsDatedByTheStore(t *testing.T) {
	now := time.Now().Truncate(time.Second)
	st := memstore.New(func() time.Time { return now })
	for _, ahead := range []time.Duration{-time.Hour, 0, time.Hour} {
		testutil.Must(t, WriteReport(t.Context(), st, Report{At: now.Add(ahead), Synced: now.Add(ahead - time.Second)}))
		r, err := ReadReport(t.Context(), st)
		testutil.Must(t, err)
		testutil.Equal(t, "the clock's error", r.Ahead, ahead)
		testutil.Equal(t, "the lag", now.Sub(r.Synced), time.Second)
		testutil.Equal(t, "gone at once", r.Gone(now), false)
		testutil.Equal(t, "gone later", r.Gone(now.Add(time.Minute)), true)
	}
}

func TestOnlyALostRecordIsRestored(t *testing.T) {
	for name, c := range map[string]struct {
		key, body string
		epoch     record.Epoch // of the last chunk
		lost      bool
	}{
		"missing":           {"other", "", 1, true},
		"garbled":           {registry.ClusterKey, `{"cuto`, 1, true},
		"of a later format": {registry.ClusterKey, `{"cutover": {"state": "new"}, "write_id": "a"}`, 1, false},
		"handing over":      {bucket.HandoverPrefix + "a", "", 1, false},
		"handed over":       {"other", "", 2, false},
		"a cluster's":       {registry.MembersKey, "", 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, st := t.Context(), memstore.New(time.Now)
			history := registry.Followed{Since: time.Now(), Writer: "old", Stopped: "why"}
			testutil.Must(t, WriteReport(ctx, st, Report{Record: registry.Cutover{State: registry.CutoverFollowing, Followed: history}}))
			_, err := st.Put(ctx, c.key, []byte(c.body), objectstore.Always())
			testutil.Must(t, err)
			chunk := []record.Record{record.EpochStart(1, c.epoch, "a", record.KeyState{}, time.Now())}
			_, err = objectlog.New(st, objectlog.Options{}).NewWriter(c.epoch, "a", 1).Append(ctx, chunk)
			testutil.Must(t, err)

			doc, lost, _ := ReadDocument(ctx, st)
			if testutil.Equal(t, "lost", lost, c.lost); !lost {
				return
			}
			testutil.Must(t, registry.RestoreFollowed(ctx, st, doc.Cutover))
			again := registry.RestoreFollowed(ctx, st, doc.Cutover)
			testutil.Equal(t, "a conflict", errors.Is(again, registry.ErrConflict), true)
			doc, err = registry.Read(ctx, st)
			testutil.Must(t, err)
			testutil.Equal(t, "the writer", doc.Cutover.Followed.Writer, "")
			testutil.Equal(t, "the stop", doc.Cutover.Followed.Stopped, "why")
		})
	}
}
