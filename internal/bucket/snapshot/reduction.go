package snapshot

import (
	"bytes"
	"errors"
	"time"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// Reduction builds the same draft as Merge, from records that the caller supplies. The caller must close it.
type Reduction struct {
	o       MergeOptions
	draft   *Draft
	spool   *diskSpool
	reducer *reducer
}

// NewReduction starts a draft in the directory dir. The argument purged is the revision up to which the snapshot at
// o.Base is reduced.
func NewReduction(dir string, purged record.Revision, o MergeOptions) (*Reduction, error) {
	d, err := NewDraft(dir)
	if err != nil {
		return nil, err
	}
	r := &Reduction{o: o, draft: d, spool: &diskSpool{dir: dir}}
	r.spool.seen = func(n int64) { report(o.Progress, Progress{Phase: PhaseReduce, Records: n, OfRecords: r.spool.n}) }
	r.reducer = newReducer(purged, o.Compaction, o.To, r.spool, d.Write)
	r.reducer.keys.sparse = sparseUpTo(o.Base, purged)
	return r, nil
}

// Write adds the next record of the base or the chain. It does not retain rec.
func (r *Reduction) Write(rec *record.Record) error {
	own := *rec // copy the record, because the reducer buffers the records of one revision
	own.Key, own.Value = bytes.Clone(rec.Key), bytes.Clone(rec.Value)
	return r.reducer.add(&own)
}

// Finish returns the finished draft, which can be read until Close.
func (r *Reduction) Finish() (*Draft, error) {
	purged, err := r.reducer.end()
	if err == nil {
		_, err = r.draft.Finish(datafile.Header{LeaderID: r.o.LeaderID, CreatedAt: time.Now(), Purged: purged})
	}
	return r.draft, err
}

// Close removes the local files. It does nothing to a nil Reduction.
func (r *Reduction) Close() error {
	if r == nil {
		return nil
	}
	return errors.Join(r.spool.close(), r.draft.Close())
}
