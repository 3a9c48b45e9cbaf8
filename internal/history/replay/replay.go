package replay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/record"
)

// progressEvery is the number of records between two calls of Source.Progress.
const progressEvery = 10_000

// replay is the history from one point on, as far as it can be followed.
type replay struct {
	s     *search
	base  point
	state *Checker // nil without Source.Check
	run   *Run

	epochStart record.Revision // the base's last one
	first      Point           // the first revision whose changes are there
	last       Point           // the last revision that was passed on
	proven     Point           // the last one of those that is known to be in the history
	lastSlot   record.Revision
	chunks     int
	read       int64
	fromNode   bool
	broken     error // why the chunks can't be followed further, beside what the run says
}

// stopped returns what ended the replay before the end of the log, or nil.
func (w *replay) stopped() error {
	if w.broken != nil {
		return w.broken
	}
	return w.run.Err()
}

var errEnough = errors.New("enough was read")

// follow passes the base's records to fn, and then those of the chunks and of the tail. Records of chunks count only as
// far as w.proven reaches in the end. follow stops when done is content with what is proven, at the end of the history,
// or where the chain breaks, which is no error. A damaged base is a replayError.
func (w *replay) follow(ctx context.Context, fn func(*record.Record) error, done func(proven record.Revision) bool) error {
	if w.s.src.Check {
		w.state = NewChecker(0)
	}
	if w.base.pos.Revision > 0 {
		if err := w.readBase(ctx, fn); err != nil {
			return err
		}
	}
	if w.state != nil {
		w.state.Strict()
	}
	var witnesses []record.Pos
	for _, p := range w.s.points {
		witnesses = append(witnesses, p.pos)
	}
	w.run, w.proven = NewRun(w.base.pos, w.epochStart, w.s.freed, witnesses), w.last
	if w.base.pin != "" || done(w.proven.Revision) {
		return nil
	}
	err := bucket.ScanChunks(ctx, w.s.src.Store, w.files(), func(c *bucket.Chunk) error {
		if err := w.chunk(c, fn); err != nil {
			return err
		}
		if w.stopped() != nil || done(w.proven.Revision) {
			return errEnough
		}
		return nil
	})
	switch {
	case errors.Is(err, errEnough):
		return nil
	case err != nil:
		return err
	case w.run.End() != nil || w.proven != w.last || w.s.src.Tail == nil:
		return nil // the run keeps its error for stopped
	}
	return w.readTail(ctx, fn)
}

func (w *replay) readBase(ctx context.Context, fn func(*record.Record) error) error {
	snapshots := w.s.snapshots
	if w.base.pin != "" {
		snapshots = snapshots.At(w.base.pin)
	}
	r, err := snapshots.Open(ctx, w.base.pos.Revision)
	if err != nil {
		return unsound(err)
	}
	defer r.Close()
	var rec record.Record // outside the loop, because it escapes to fn
	for n := 0; ; n++ {
		if rec, err = r.Next(); err == io.EOF {
			return nil
		} else if err != nil {
			return unsound(err)
		}
		if n == 0 {
			state := NewSourceChecker(r.Header().Purged, &rec)
			if state.Loose() { // the snapshot doesn't say what it leaves out, so only its end can be reached
				w.base.purged = w.base.pos.Revision - 1
			}
			if w.s.src.Check {
				w.state = state
			}
		}
		if string(rec.Key) == record.EpochStartKey {
			w.epochStart = rec.Revision
		}
		if err := w.take(&rec, fn); err != nil {
			return err
		}
	}
}

// take passes one record on, and refuses one that contradicts the records before it.
func (w *replay) take(r *record.Record, fn func(*record.Record) error) error {
	if w.state != nil {
		if err := w.state.Add(r); err != nil {
			return noReplay("%w; netsyctl bucket verify tells more", err)
		}
	}
	if w.read++; w.read%progressEvery == 0 {
		w.s.src.Progress(Progress{From: w.base.String(), Records: w.read})
	}
	w.last = Point{r.Revision, r.CreatedAt}
	if w.first.Revision == 0 && r.Revision > w.base.purged {
		w.first = w.last
	}
	return fn(r)
}

// unsound turns an error that makes a base useless into a replayError.
func unsound(err error) error {
	if objectlog.Damaged(err) || bucket.Gone(err) {
		return noReplay("%w", err)
	}
	return err
}

// files returns the chunks after the base, and the last one before them if it may reach beyond the base.
func (w *replay) files() []bucket.File {
	all := w.s.contents.Chunks
	i := slices.IndexFunc(all, func(f bucket.File) bool { return f.Revision > w.base.pos.Revision })
	if i < 0 {
		i = len(all)
	}
	if i > 0 && (i == len(all) || all[i].Revision != w.base.pos.Revision+1) {
		i--
	}
	return all[i:]
}

// chunk takes the next slot.
func (w *replay) chunk(c *bucket.Chunk, fn func(*record.Record) error) error {
	switch {
	case c.Err != nil:
		w.broken = c.Err
		return nil
	case c.Revision <= w.base.pos.Revision && (len(c.Records) == 0 || c.Last().Revision <= w.base.pos.Revision):
		return nil // it ends before the base does
	}
	if w.run.Add(c.Revision, c.Records) != nil {
		return nil // the run keeps its error for stopped
	}
	w.chunks, w.lastSlot = w.chunks+1, c.Revision
	for i := range c.Records {
		r := &c.Records[i]
		if r.Revision <= w.base.pos.Revision {
			continue
		}
		if err := w.take(r, fn); err != nil {
			return err
		}
		if r.Revision <= w.run.Proven() {
			w.proven = w.last
		}
	}
	return nil
}

// errTailBroke means that only a part of the tail was passed on, so that the read must start over without it.
var errTailBroke = errors.New("the node stopped answering")

// readTail passes on the committed records that follow the end of the object log.
func (w *replay) readTail(ctx context.Context, fn func(*record.Record) error) error {
	end := w.run.Last()
	w.s.times.endAt(end.Revision)
	last := record.Place{Revision: end.Revision, Sub: -2} // no record of the log's last revision may follow
	var visitErr error
	err := w.s.src.Tail(ctx, end, func(r *record.Record) error {
		if !r.Place().Follows(last) || r.Epoch < end.Epoch {
			return fmt.Errorf("its record %v doesn't follow revision %d; is the node of an older version?", r.Pos(), last.Revision)
		}
		last, visitErr = r.Place(), w.take(r, fn)
		return visitErr
	})
	switch {
	case visitErr != nil:
		return visitErr
	case err == nil:
		w.proven, w.fromNode = w.last, true
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	if w.s.tailErr = err; last.Revision > end.Revision {
		return errTailBroke
	}
	w.s.src.Tail = nil // the next base need not wait for the nodes again
	return nil
}
