package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/upkeep"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// uploads limits the concurrent uploads of chunks. A Primary writes only one chunk at a time, so the copier keeps up
// even if the second bucket is many times slower than the first.
const uploads = 32

// fewChunks is the most that are uploaded in order, which needs no note. A Primary with a quorum
// usually writes no more between two passes.
const fewChunks = 4

// follow extends the copy to the current end of the source's log. It reports whether that log ends in the fence of a
// move.
func (c *Copier) follow(ctx context.Context) (fenced bool, err error) {
	c.settingsSeq.Store(0) // a lifecycle rule may have deleted them
	s, err := c.begin(ctx)
	if err != nil {
		return false, err
	}
	s.follows = true
	c.settled.Store(0)
	defer c.gapsFilled.Store(false)
	end, err := findEnd(ctx, c.o.Copy, c.lastEnd().slot)
	if err != nil {
		return false, err
	}
	c.setEnd(end)
	if end.Revision > 0 {
		err = s.checkEnd(ctx, end)
	}
	if err == nil {
		err = s.guard(ctx)
	}
	for err == nil { // the loop terminates, because each iteration starts from a newer snapshot
		began := time.Now()
		if fenced, err = s.copyChain(ctx); err == nil {
			if !fenced { // after a fence, the cluster's writes go to another bucket
				c.o.Metrics.current(began)
			}
			return fenced, nil
		}
		if errors.Is(err, errBroken) {
			err = s.skipToSnapshot(ctx, err)
		}
	}
	return false, c.refuse(err)
}

// errUnsure means that only follow can tell how to go on.
var errUnsure = errors.New("the copy's end must be found again")

// resume is a cheaper follow for the usual case: the log continues from the end that the last pass
// has left. Otherwise it returns errUnsure.
func (c *Copier) resume(ctx context.Context) error {
	began, end := time.Now(), c.lastEnd()
	files, err := bucket.Slots(ctx, c.o.Source, end.Revision)
	if err != nil {
		return err
	}
	if len(files) > 0 {
		err = c.extend(ctx, end, files)
	} else if cluster, unread := c.cluster(ctx); unread != nil || c.lacksSettings(settings.Mirrored(&cluster)) {
		err = errUnsure
	}
	if err == nil {
		c.o.Metrics.current(began)
	}
	return err
}

// extend copies files, if both buckets still have the chunk at end, and the copy lacks the next.
func (c *Copier) extend(ctx context.Context, end tip, files []objectlog.File) error {
	s, err := c.begin(ctx)
	if err != nil {
		return err
	}
	s.follows = true
	overtaken, err := exists(ctx, c.o.Copy, objectlog.ChunkKey(end.Revision+1))
	if err != nil {
		return err
	}
	if overtaken || !c.copyHas(ctx, end) || !c.sourceHas(ctx, end) {
		return errUnsure
	}
	fenced, err := s.copyFiles(ctx, files)
	if fenced || errors.Is(err, errBroken) {
		return errUnsure
	}
	return c.refuse(err)
}

// sourceHas reports whether the source is known to have the copy's last record in the same slot.
func (c *Copier) sourceHas(ctx context.Context, end tip) (same bool) {
	if end.record == nil {
		return false
	}
	info, err := c.o.Source.Stat(ctx, objectlog.ChunkKey(end.slot))
	if err != nil {
		return false
	}
	files := []objectlog.File{{Revision: end.slot, Info: info}}
	err = bucket.ReadChunks(ctx, c.o.Source, files, func(chunk *objectlog.Slot) error {
		n := len(chunk.Records)
		same = n > 0 && chunk.Last() == end.Pos && end.agrees(&chunk.Records[n-1]) == nil
		return chunk.Err
	})
	return err == nil && same
}

// copyHas reports whether the copy is known to have the chunk at end.
func (c *Copier) copyHas(ctx context.Context, end tip) bool {
	if end.id == "" {
		return false
	}
	h, err := objectlog.ReadHeader(ctx, c.o.Copy, objectlog.ChunkKey(end.slot))
	return err == nil && string(h.ChunkID) == end.id
}

// findEnd returns the end of a copy's log. The argument slot is a hint: the slot up to which the copy was known to be
// complete, or 0.
func findEnd(ctx context.Context, st objectstore.Store, slot record.Revision) (end tip, err error) {
	snapshots, err := bucket.Snapshots(ctx, st)
	if err != nil {
		return tip{}, err
	}
	base := newest(snapshots)
	chunks, err := bucket.ChunksAfter(ctx, st, max(base, slot-1))
	switch {
	case err != nil:
		return tip{}, err
	case len(chunks) > 0:
		err = bucket.ReadChunks(ctx, st, chunks[len(chunks)-1:], func(c *objectlog.Slot) error {
			if len(c.Records) == 0 {
				return fmt.Errorf("the last chunk in %s, %s, can't be read; delete it, and it is copied again: %w", st, c.Key, c.Err)
			}
			end = tipOf(c)
			return nil
		})
		if errors.Is(err, datafile.ErrKey) {
			return tipByHeader(ctx, st, chunks[len(chunks)-1])
		}
		return end, err
	case slot-1 > base: // the chunk that the hint refers to has been deleted
		return findEnd(ctx, st, 0)
	case base == 0:
		return tip{}, nil
	}
	h, err := snapshotHeader(ctx, st, base)
	return tip{Pos: record.Pos{Epoch: h.Epoch, Revision: base}}, err
}

// checkEnd returns an error if the source contradicts the copy's last revision.
func (s *session) checkEnd(ctx context.Context, end tip) error {
	if s.sourceHas(ctx, end) { // saves a search, which takes many listings
		return nil
	}
	found, err := objectlog.New(s.o.Source, objectlog.Options{}).Lookup(ctx, end.Revision)
	switch {
	case objectlog.Damaged(err): // the copy has an intact version of that chunk
		return nil
	case err != nil:
		return err
	}
	return end.foundIn(found)
}

// copyChain copies the chunks that the source has after the copy's end. It returns errBroken if it can't reach the end
// of the source's log that way.
func (s *session) copyChain(ctx context.Context) (fenced bool, err error) {
	// List the snapshots first, so that any chunk that they cover is either in the next listing or deleted.
	snapshots, err := bucket.Snapshots(ctx, s.o.Source)
	if err != nil {
		return false, err
	}
	if !s.lastEnd().trusted(snapshots) {
		return false, errPassed
	}
	files, err := bucket.Slots(ctx, s.o.Source, s.lastEnd().Revision)
	if err == nil {
		fenced, err = s.copyFiles(ctx, files)
	}
	if end := s.lastEnd(); err == nil && newest(snapshots) > end.Revision {
		return false, fmt.Errorf("%w: %s is missing", errBroken, objectlog.ChunkKey(end.Revision+1))
	}
	return fenced, err
}

func (s *session) copyFiles(ctx context.Context, files []objectlog.File) (fenced bool, err error) {
	ctx = upkeep.Attended(ctx)
	for all := len(files); err == nil && len(files) > 0 && !fenced; {
		n := batchLen(files)
		fenced, err = s.copyBatch(ctx, files[:n])
		files = files[n:]
		s.o.Progress("chunks", int64(all-len(files)), int64(all))
	}
	return fenced, err
}

var errPassed = fmt.Errorf("%w: two snapshots are beyond the copy's end, so the chunks before them may have been freed", errBroken)

// copyBatch copies files for as long as they continue the copy's log.
func (s *session) copyBatch(ctx context.Context, files []objectlog.File) (fenced bool, err error) {
	from := s.lastEnd()
	end, batch := from, []object(nil)
	stopped := bucket.ReadChunks(ctx, s.o.Source, files, func(c *objectlog.Slot) error {
		if fenced = c.Revision == end.Revision+1 && objectlog.IsFence(&c.Header); fenced {
			return nil
		}
		if err := end.next(c); err != nil {
			if objectlog.Damaged(err) {
				s.skipDamaged(c.Info, err)
			}
			return fmt.Errorf("%w: %w", errBroken, err)
		}
		end, batch = tipOf(c), append(batch, objectOf(c))
		return nil
	})
	if stopped != nil && !errors.Is(stopped, errBroken) {
		return false, stopped
	}
	snapshots, err := bucket.Snapshots(ctx, s.o.Source)
	if err != nil {
		return false, err
	}
	if !from.trusted(snapshots) {
		return false, errPassed
	}
	if err := s.beforeWrite(ctx); err != nil {
		return false, err
	}
	if err := s.appendBatch(ctx, batch); err != nil {
		return false, err
	}
	s.setEnd(end)
	return fenced, stopped
}

// object is a verified chunk or tombstone of the source.
type object struct {
	objectlog.File
	body       []byte
	id         string
	startsTerm bool
	plain      bool            // the object has records, and is not encrypted
	last       record.Revision // revision of the last record
}

func objectOf(c *objectlog.Slot) object {
	starts := len(c.Records) == 0 || objectlog.StartsTerm(&c.Header, &c.Records[0])
	o := object{File: c.File, body: c.Body, id: string(c.Header.ChunkID), startsTerm: starts}
	if len(c.Records) > 0 {
		o.plain, o.last = !c.Header.Encrypted(), c.Last().Revision
	}
	return o
}

// appendBatch adds chunks to the end of the copy. Parallel uploads finish in any order, so it first writes a note that
// lists their slots. If a listed slot is empty, readers then treat it as the end of the copy instead of a gap.
func (s *session) appendBatch(ctx context.Context, batch []object) error {
	if len(batch) <= fewChunks {
		for _, o := range batch {
			if err := s.putChunk(ctx, o); err != nil {
				return err
			}
		}
		return nil
	}
	slots := make([]record.Revision, len(batch))
	for i, o := range batch {
		slots[i] = o.Revision
	}
	note := bucket.CopyBatchKey(slots[0], slots[len(slots)-1])
	if _, err := s.createObject(ctx, note, document(slots)); err != nil {
		return err
	}
	if err := s.putChunks(ctx, batch); err != nil {
		return err
	}
	s.removeNote(ctx, note)
	return nil
}

func (s *session) putChunks(ctx context.Context, batch []object) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(uploads)
	for _, o := range batch {
		g.Go(func() error { return s.putChunk(ctx, o) })
	}
	return g.Wait()
}

func (s *session) putChunk(ctx context.Context, o object) error {
	body, err := s.storedChunk(o)
	if err != nil {
		return err
	}
	created, err := s.createObject(ctx, o.Key, body)
	if created {
		s.advance()
		s.count(&s.result.Chunks, o.Size)
	}
	if created || err != nil {
		return err
	}
	return retry.Request(ctx, func() error {
		h, err := objectlog.ReadHeader(ctx, s.o.Copy, o.Key)
		if err == nil && string(h.ChunkID) != o.id {
			err = fmt.Errorf("%w: the copy has another chunk under %s", ErrOtherHistory, o.Key)
		}
		return err
	})
}

// skipToSnapshot continues from the source's newest intact snapshot beyond the copy's end. If there is no such
// snapshot, it returns the given error, which explains why the log can't be followed.
func (s *session) skipToSnapshot(ctx context.Context, broken error) error {
	snapshots, err := bucket.Snapshots(ctx, s.o.Source)
	if err != nil {
		return err
	}
	from := s.lastEnd()
	for _, f := range slices.Backward(snapshots) {
		if f.Revision <= from.Revision {
			break
		}
		last, err := s.copySnapshot(ctx, f, from.agrees, bucket.CopyOriginKey(f.Revision))
		if err != nil {
			return err
		}
		if last == (record.Pos{}) {
			continue
		}
		s.setEnd(tip{Pos: last})
		s.o.Logger.Info("the copy continues from a snapshot", "event", logevent.BackupSkipped, "after", from.Revision, "revision", f.Revision, "reason", broken)
		return nil
	}
	return advice.Errorf("%w; the copy is intact up to revision %d, and copying resumes once the source is repaired or has a newer snapshot: "+
		"see %s", broken, from.Revision, advice.Netsyctl("bucket", "verify"))
}
