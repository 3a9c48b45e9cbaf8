package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// Verify reads the whole snapshot at rev, and returns nil if it is intact. Damage is reported as datafile.ErrCorrupt or
// objectlog.ErrMisplaced, and an unknown format as datafile.ErrUnsupported. Any other error is datafile.ErrKey or comes
// from object storage. progress may be nil.
func (s *Store) Verify(ctx context.Context, rev record.Revision, progress func(Progress)) (Info, error) {
	info, _, err := s.verify(ctx, rev, progress)
	return info, err
}

func (s *Store) verify(ctx context.Context, rev record.Revision, progress func(Progress)) (info Info, sum sum, err error) {
	began := time.Now()
	defer func() {
		s.metrics.took("verify", began, err)
		if objectlog.Damaged(err) {
			s.metrics.damaged.Inc()
		}
	}()
	batches, err := s.OpenBatches(ctx, rev, batchRecords, batchBytes)
	if err != nil {
		return Info{}, sum, err
	}
	r := batches.r
	defer func() { err = errors.Join(err, r.Close()) }()
	if err := r.drain(progress); err != nil {
		return Info{}, sum, err
	}
	sum.header, sum.footer = r.header, r.file.Footer()
	return infoOf(&r.header, rev, r.ranges.info.Size), sum, nil
}

// Scan is like Verify, and passes each record to fn. The record is valid only during the call.
func (s *Store) Scan(ctx context.Context, rev record.Revision, fn func(*record.Record)) error {
	r, err := s.OpenBatches(ctx, rev, batchRecords, batchBytes)
	if err != nil {
		return err
	}
	defer r.Close()
	for {
		recs, err := r.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		for i := range recs {
			fn(&recs[i])
		}
	}
}

// sum identifies a snapshot's contents.
type sum struct {
	header datafile.Header
	footer datafile.Footer
}

func (s sum) last() record.Pos {
	return record.Pos{Epoch: s.header.Epoch, Revision: s.footer.Last}
}

func (s sum) String() string {
	return fmt.Sprintf("%d records to %v, reduced up to %d, checksum %x, made at %v by %q",
		s.header.RecordsCount, s.last(), s.header.Purged, s.footer.RecordsCRC, s.header.CreatedAt, s.header.LeaderID)
}

// drain reads and discards the remaining records of the snapshot.
func (r *Reader) drain(progress func(Progress)) error {
	for {
		_, err := r.Next()
		if err != nil || r.count%progressEvery == 0 {
			p := r.Progress()
			p.Phase = PhaseVerify
			report(progress, p)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}
