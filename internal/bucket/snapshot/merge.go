package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// MergeOptions selects the inputs of a merge.
type MergeOptions struct {
	Base     record.Revision // the base snapshot, or 0 to read the chain from its start
	LeaderID string          // the writer's id, for the header

	// See BuildOptions.
	Compaction record.Revision
	OneCore    bool
	Progress   func(Progress)
}

// Merge builds a snapshot from the one at o.Base and all chunks after it. The caller must close the returned Draft.
//
// Merge returns ErrBase, ErrEmpty, datafile.ErrCorrupt, *objectlog.ChainError, or an error from object storage or the
// local disk.
func (s *Store) Merge(ctx context.Context, log *objectlog.Log, o MergeOptions) (d *Draft, info Info, err error) {
	began := time.Now()
	defer func() { s.metrics.took("merge", began, err) }()
	b := NewBuilder(BuildOptions{Dir: s.dir, Compaction: o.Compaction, Strict: true, OneCore: o.OneCore, Progress: o.Progress})
	defer b.Close()
	m := &merge{store: s, o: o, to: b}
	if err := m.readBase(ctx); err != nil {
		return nil, Info{}, err
	}
	if _, err := log.Read(ctx, o.Base, m.takeChunk); err != nil {
		return nil, Info{}, err
	}
	if m.records == 0 {
		return nil, Info{}, fmt.Errorf("snapshot: %w", ErrEmpty)
	}
	if d, err = b.Finish(o.LeaderID); err != nil {
		return nil, Info{}, err
	}
	return d, d.Info(), nil
}

// merge is the state of one call of Merge.
type merge struct {
	store *Store
	o     MergeOptions
	to    *Builder

	records int64
	bytes   int64 // total size of the chunks read
}

func (m *merge) readBase(ctx context.Context) error {
	if m.o.Base == 0 {
		return m.to.Begin(Base{})
	}
	r, err := m.store.Open(ctx, m.o.Base)
	if err != nil {
		return baseFailed(m.o.Base, err)
	}
	defer r.Close()
	if err := m.to.Begin(Base{Revision: m.o.Base, Purged: r.Header().Purged}); err != nil {
		return err
	}
	if r.ranges.info.Size > m.store.rereadAbove {
		reopen := func() (*Reader, error) { return m.store.Open(ctx, m.o.Base) }
		m.to.reducer.spool = &rereadSpool{first: r, reopen: reopen, rest: m.to.spool, report: m.o.Progress}
	}
	return m.takeBase(r)
}

func (m *merge) takeBase(r *Reader) error {
	for ; ; m.records++ {
		rec, err := r.Next()
		if err == io.EOF || (m.records+1)%progressEvery == 0 {
			p := r.Progress()
			p.Phase = PhaseBase
			report(m.o.Progress, p)
		}
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return baseFailed(m.o.Base, err)
		}
		if err := m.to.Add(&rec); err != nil {
			return err
		}
	}
}

func (m *merge) takeChunk(c objectlog.Chunk) error {
	// Log.Read doesn't know the epoch in which the base ends.
	chain := objectlog.Chain{Last: m.to.Last()}
	if err := chain.Check(objectlog.LinkOf(c.Info.First, c.Records)); err != nil {
		return err
	}
	for i := range c.Records {
		if err := m.to.Add(&c.Records[i]); err != nil {
			return err
		}
	}
	m.records += int64(len(c.Records))
	m.bytes += c.Info.Size
	report(m.o.Progress, Progress{Phase: PhaseChain, Records: m.records, Bytes: m.bytes})
	return nil
}

// baseFailed wraps err in ErrBase if the base is damaged or missing, as opposed to temporarily unreadable.
func baseFailed(base record.Revision, err error) error {
	if objectlog.Damaged(err) || errors.Is(err, objectstore.ErrNotFound) {
		return fmt.Errorf("snapshot: %w: revision %d: %w", ErrBase, base, err)
	}
	return err
}
