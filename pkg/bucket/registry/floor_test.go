package registry

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestFloor(t *testing.T) {
	stopped := record.Pos{Epoch: 4, Revision: 100}
	for name, c := range map[string]struct {
		floor Floor
		end   record.Pos
		short bool
	}{
		"a new cluster":                      {Floor{}, record.Pos{}, false},
		"the whole log":                      {Floor{Logged: stopped, Compaction: 100}, stopped, false},
		"the last revision is lost":          {Floor{Logged: stopped}, record.Pos{Epoch: 4, Revision: 99}, true},
		"everything is lost":                 {Floor{Logged: stopped}, record.Pos{}, true},
		"abandoned records reach further":    {Floor{Logged: stopped}, record.Pos{Epoch: 3, Revision: 120}, true},
		"an earlier version has sealed it":   {Floor{Logged: stopped}, record.Pos{Epoch: 5, Revision: 60}, false},
		"compacted revisions are lost":       {Floor{Logged: stopped, Compaction: 200}, record.Pos{Epoch: 5, Revision: 199}, true},
		"the loss is accepted":               {Floor{Logged: stopped, Loss: Loss{After: 50, Until: 100}}, record.Pos{Epoch: 4, Revision: 50}, false},
		"more is lost than was accepted":     {Floor{Logged: stopped, Loss: Loss{After: 50, Until: 100}}, record.Pos{Epoch: 4, Revision: 49}, true},
		"writes after an old jump are lost":  {Floor{Logged: stopped, Loss: Loss{After: 50, Until: 99}}, record.Pos{Epoch: 4, Revision: 99}, true},
		"the jump ends below the compaction": {Floor{Compaction: 100, Loss: Loss{After: 50, Until: 99}}, record.Pos{Epoch: 4, Revision: 50}, true},
	} {
		testutil.Equal(t, name+": short", c.floor.Compare(c.end) != nil, c.short)
	}
}

// Whatever is left of the log, accepting the loss lets every longer history through, and skips the whole floor.
func TestAcceptShortLog(t *testing.T) {
	for logged := range record.Revision(5) {
		for compaction := range record.Revision(5) {
			for end := range record.Revision(5) {
				c := Cluster{Epoch: 5, Logged: record.Pos{Epoch: 4, Revision: logged * MostReserved}, CompactionRevision: compaction * MostReserved}
				c.AcceptShortLog(end, time.Now())
				if c.Floor().Compare(record.Pos{Revision: end}) != nil || c.Floor().Compare(record.Pos{Epoch: 3, Revision: end + 1}) != nil {
					t.Errorf("%+v refuses a history that reaches revision %d", c.Floor(), end)
				}
				if c.Loss.Until <= c.Floor().Revision() || c.Loss.Epoch != c.Epoch {
					t.Errorf("got %+v, want a jump beyond the floor in epoch %d", c.Floor(), c.Epoch)
				}
			}
		}
	}
}

func TestLoggedIsStoredAndNeverMovesBack(t *testing.T) {
	r := New(memstore.New(time.Now), "c1")
	_, err := r.EnsureCluster(t.Context(), QuorumMajority)
	testutil.Must(t, err)
	want := record.Pos{Epoch: 4, Revision: 100}
	for _, pos := range []record.Pos{want, {Epoch: 4, Revision: 99}, {}} {
		_, err := r.UpdateCluster(t.Context(), func(c *Cluster) error { c.NoteLogged(pos); return nil })
		testutil.Must(t, err)
	}
	c, err := r.Cluster(t.Context())
	testutil.Must(t, err)
	testutil.Equal(t, "the recorded position", c.Logged, want)
}
