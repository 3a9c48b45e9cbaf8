package disklog

import (
	"errors"
	"io"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestWorthSweeping(t *testing.T) {
	for _, c := range []struct {
		slack, left, inUse int64
		thorough, want     bool
	}{
		{minSlack, 0, 0, false, false}, {minSlack + 1, 0, 0, false, true},
		{48 << 20, 0, 96 << 20, false, false}, {48<<20 + 1, 0, 96 << 20, false, true},
		{minSlack + 1, 1, 96 << 20, true, false}, {minSlack + 1, 0, 96 << 20, true, true},
	} {
		if got := worthSweeping(c.slack, c.left, c.inUse, c.thorough); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// deadBytes counts the values that have no key, and fails unless the store has the same count.
func (s *Log) deadBytes(t *testing.T) (dead int64) {
	t.Helper()
	blocks, err := block.Live.Values.ReadAfter(t.Context(), s.db.readDB, 0, 1<<30)
	live := block.Among(s.positions(t, 1, kvbase.MaxRevision))
	_, halved := block.PackValues(blocks, block.Among(nil))
	err = errors.Join(err, halved, block.EachValue(blocks, func(pos kvbase.Pos, length int) {
		if !live(pos) {
			dead += block.ValueSpace(length)
		}
	}))
	if counted := s.db.state.Load().Slack; err != nil || counted != dead {
		t.Fatalf("%d bytes are dead, the store counts %d; %v", dead, counted, err)
	}
	return dead
}

// Compacting scattered updates writes little, and dead values never take more than half of the used pages.
func TestCompactionWritesLittle(t *testing.T) {
	const rounds = 6
	p := newPods(t, withoutPurger(openDir(t, t.TempDir())), 1500, 2048)
	var total int64
	for range rounds {
		_, written, _ := p.churn(t, 1, 500)
		total += written
		p.deadBytes(t)
		if ratio := p.ratio(p.db.size.Load().inUse); ratio > 2.2 {
			t.Errorf("the used pages take %.2f times the values", ratio)
		}
	}
	if total/rounds > 12_000 {
		t.Errorf("%d bytes written for each record", total/rounds)
	}
}

// On an idle store the purger relies on SQLite's automatic checkpoints, which must keep the WAL within its preallocated
// size.
func TestIdleSweepKeepsTheWALShort(t *testing.T) {
	p := newPods(t, withoutPurger(openDir(t, t.TempDir())), 4000, 2048)
	p.update(t, 2000)
	wal := p.db.file.Name() + "-wal"
	before, err := os.Stat(wal)
	if err != nil {
		t.Fatal(err)
	}
	p.Shrink()
	if _, written, _ := p.churn(t, 1, 1); written < 2*before.Size() {
		t.Fatalf("the sweep wrote %d bytes, too few to fill a WAL of %d", written, before.Size())
	}
	if after, err := os.Stat(wal); err != nil {
		t.Fatal(err)
	} else if after.Size() > before.Size() {
		t.Errorf("the WAL has grown from %d to %d bytes", before.Size(), after.Size())
	}
}

// Dead values don't count towards the quota, and are swept early if an operator asks or the disk is filling up.
func TestThoroughSweep(t *testing.T) {
	for name, urge := range map[string]func(*Log){
		"asked": (*Log).Shrink,
		"disk filling up": func(s *Log) {
			size := *s.db.size.Load()
			size.disk = disk{size: 1 << 30, free: maxReserve}
			s.db.size.Store(&size)
		},
	} {
		for _, size := range []int{2048, 4500, 6200, 10_000, 2 * stretchPages * block.Size} {
			p := newPods(t, withoutPurger(openDir(t, t.TempDir())), max(4, 2<<20/size), size)
			p.update(t, len(p.last)/2)
			p.compact(t)
			want, dead, used := allRecords(t, p.Log), p.deadBytes(t), p.HistorySize()
			if dead <= minSlack || p.ratio(used) > 1.2 {
				t.Fatalf("%s, %d: %d bytes are dead, %d in use", name, size, dead, used)
			}
			urge(p.Log)
			runPurger(t, p.Log)
			if left := p.deadBytes(t); left > dead/10 || p.ratio(p.db.size.Load().inUse) > 1.2 {
				t.Errorf("%s, %d: %d of %d dead bytes are left", name, size, left, dead)
			}
			if !reflect.DeepEqual(allRecords(t, p.Log), want) {
				t.Errorf("%s, %d: the records differ", name, size)
			}
		}
	}
}

// A sweep corrects the slack count left by an earlier release, so it doesn't repeat forever.
func TestSweepCorrectsTheCount(t *testing.T) {
	p := newPods(t, withoutPurger(openDir(t, t.TempDir())), 200, 2048)
	p.update(t, 10)
	if err := p.db.write("miscount", func(_ *writer, next *durable) error { next.Slack = 1 << 20; return nil }); err != nil {
		t.Fatal(err)
	}
	p.compact(t)
	if p.deadBytes(t) == 0 {
		t.Error("a stretch was rewritten for a few values")
	}
}

// A sweep step is abandoned if its blocks change between planning and the transaction.
func TestStaleSweepIsRefused(t *testing.T) {
	for name, change := range map[string]func(*pods, []record.Record) error{
		"append":     func(p *pods, _ []record.Record) error { return p.appendFolded(next(p.Log, 1)) },
		"truncation": func(p *pods, _ []record.Record) error { return p.TruncateAfter(t.Context(), 19) },
		"load":       func(p *pods, all []record.Record) error { return loadAll(t, p.Log, all, p.Tail(), 0) },
	} {
		p := newPods(t, openDir(t, t.TempDir()), 20, 1000)
		all := allRecords(t, p.Log)
		p.loseKeys(t, p.positions(t, 1, 15))
		var st *stretch
		err := p.db.read(t.Context(), "plan", func(tx sqlfile.Querier) (err error) {
			st, err = (&sweep{table: block.Live.Values}).plan(t.Context(), tx, kvbase.LastOf(20), stretchPages)
			return err
		})
		if err := errors.Join(err, change(p, all)); err != nil || !st.rewrite {
			t.Fatal(name, err)
		}
		if err := p.db.write("sweep", st.store); !errors.Is(err, errStalePlan) {
			t.Errorf("after the %s: %v", name, err)
		}
	}
}

// For all plans within six revisions, and wherever a step ends, the purged revision is below every record still to be
// deleted, and not below any deleted record.
func TestPlanAfter(t *testing.T) {
	const to = 6
	for set := range 1 << to {
		var gone []kvbase.Pos
		for rev := range record.Revision(to) {
			if set&(1<<rev) != 0 {
				gone = append(gone, kvbase.FirstOf(rev+1))
			}
		}
		for from := range record.Revision(to) {
			for n := range len(gone) + 1 {
				got := purge{from: from, to: to, gone: gone}.after(n).from
				behind := got < from || n > 0 && got < gone[n-1].Revision()
				passed := got > from && n < len(gone) && got >= gone[n].Revision()
				if behind || passed || (got == to) != (n == len(gone)) {
					t.Fatalf("from %d, %d of %v: purged up to %d", from, n, gone, got)
				}
			}
		}
	}
}

// An interrupted purge changes neither the state nor the Copy from which hashes are computed. No record above the
// purged revision is missing, and a state that may lack keys is refused.
func TestInterruptedPurge(t *testing.T) {
	const keys = 8000
	p := newPods(t, withoutPurger(openDir(t, t.TempDir())), keys, 40)
	p.compact(t)
	p.update(t, 2*keys)
	p.beginCompaction(t)
	copied := func() (all []record.Revision) {
		c, err := p.CopyStored(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for r, err := c.Next(t.Context()); !errors.Is(err, io.EOF); r, err = c.Next(t.Context()) {
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, r.Revision)
		}
		return all
	}
	want, tail, steps := copied(), p.Tail().Revision, 0
	for ; p.Purged() < tail-1; steps++ {
		if _, err := p.purger.purgeStep(t.Context()); err != nil {
			t.Fatal(err)
		}
		p.purger.purging.Store(nil) // simulate a restart, which loses only the plan
		if state, err := stateAt(p.Log, tail); err != nil || len(state.keys) != keys {
			t.Fatalf("step %d: the state differs: %v", steps, err)
		}
		if _, err := stateAt(p.Log, tail-2); !errors.Is(err, kvbase.ErrCompacted) {
			t.Fatalf("step %d: an earlier state: %v", steps, err)
		}
		if !slices.Equal(copied(), want) {
			t.Fatalf("step %d: the copy differs", steps)
		}
	}
	if left := len(p.positions(t, 1, tail)); steps < 3 || left != keys+1 {
		t.Errorf("%d records are left after %d steps", left, steps)
	}
	p.deadBytes(t)
}

// The pages that a thorough sweep frees are returned as it goes, so SQLite's list of them stays short.
func TestSweepKeepsTheFreeListShort(t *testing.T) {
	const size = 100_000
	p := newPods(t, withoutPurger(openDir(t, t.TempDir())), 20, size)
	p.update(t, 2*keepFree/size)
	p.beginCompaction(t)
	p.Shrink()
	for more := true; more; {
		var err error
		if more, err = p.purger.step(t.Context()); err != nil {
			t.Fatal(err)
		}
		if file := p.db.size.Load(); file.total-file.inUse > keepFree+1<<20 {
			t.Fatalf("%d bytes are free, want at most about %d", file.total-file.inUse, keepFree)
		}
	}
	if total, _ := p.Size(); p.ratio(total) > 1.3 {
		t.Errorf("the file takes %.2f times the values, want at most 1.3", p.ratio(total))
	}
}

// Kubernetes compacts every five minutes, and the sweep of a large file takes longer.
func TestShrinkEndsDespiteCompactions(t *testing.T) {
	const keys, size, steps = 1000, 8000, 400
	p := newPods(t, withoutPurger(openDir(t, t.TempDir())), keys, size)
	p.update(t, keys/4)
	p.compact(t)
	p.Shrink()
	var sweeps []*sweep
	for range steps {
		_, err := p.purger.step(t.Context())
		testutil.Must(t, err)
		if sw := p.purger.sweeper.sweep; sw != nil && sw.table == block.Live.Keys && !slices.Contains(sweeps, sw) {
			sweeps = append(sweeps, sw)
			p.update(t, keys/4)
			p.beginCompaction(t)
		}
	}
	if len(sweeps) != 1 || p.purger.shrinking() {
		t.Errorf("got %d sweeps and shrinking=%v, want one sweep that ends the shrink", len(sweeps), p.purger.shrinking())
	}
}

// A script may repeat etcdctl defrag whenever it times out.
func TestShrinkEndsDespiteRepetition(t *testing.T) {
	p := newPods(t, withoutPurger(openDir(t, t.TempDir())), 1000, 8000)
	p.update(t, 250)
	p.compact(t)
	for range 400 {
		p.Shrink()
		_, err := p.purger.step(t.Context())
		if testutil.Must(t, err); !p.purger.shrinking() {
			return
		}
	}
	t.Error("the shrink doesn't end")
}
