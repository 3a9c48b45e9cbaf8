package snapshot

import (
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// Each passes the records of a finished draft to fn, in order. It stops at fn's first error, and returns that.
func (d *Draft) Each(fn func(*record.Record) error) error {
	body, err := d.reader()
	if err != nil {
		return err
	}
	r, err := datafile.NewReader(body)
	if err != nil {
		return fmt.Errorf("snapshot: reading a draft: %w", err)
	}
	defer r.Close()
	for {
		rec, err := r.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("snapshot: reading a draft: %w", err)
		}
		if err := fn(&rec); err != nil {
			return err
		}
	}
}

// Reduced returns a new finished draft in dir, which the caller must close. The new draft holds d's records followed by
// the given records, with all history before the last revision reduced to the state. There may be a gap in the
// revisions between d and the given records.
func (d *Draft) Reduced(dir string, more []record.Record) (*Draft, error) {
	return d.reduced(dir, more, math.MaxInt64)
}

// reduced is like Reduced, but drops only the history before the compaction revision.
func (d *Draft) reduced(dir string, more []record.Record, compaction record.Revision) (*Draft, error) {
	out, err := NewDraft(dir)
	if err != nil {
		return nil, err
	}
	spool := &diskSpool{dir: dir}
	err = d.reduceInto(out, spool, more, compaction)
	if err = errors.Join(err, spool.close()); err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return out, nil
}

func (d *Draft) reduceInto(out *Draft, spool spool, more []record.Record, compaction record.Revision) error {
	last := d.info.Last.Revision
	if len(more) > 0 {
		last = more[len(more)-1].Revision
	}
	r := newReducer(d.info.Purged, compaction, last, spool, out.Write)
	r.keys.sparse = d.info.Last.Revision // a copy of a node's disk may lack records that newer records have replaced
	if err := d.Each(r.add); err != nil {
		return err
	}
	for i := range more {
		if err := r.add(&more[i]); err != nil {
			return err
		}
	}
	purged, err := r.end()
	if err != nil {
		return err
	}
	_, err = out.Finish(datafile.Header{LeaderID: d.header.LeaderID, CreatedAt: time.Now(), Purged: purged})
	return err
}
