package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// archive copies what doesn't move the copy's end: snapshots, pins, and older history. It may take long, so Run does it
// beside follow. Older history is copied once after each gap, or if everything is set. Otherwise what the copy's own
// retention has freed would come back again and again.
func (c *Copier) archive(ctx context.Context, everything bool) (err error) {
	defer func() { err = c.refuse(err) }()
	end := c.lastEnd()
	if end.Revision == 0 {
		return nil
	}
	s, err := c.begin(ctx)
	if err != nil {
		return err
	}
	due, err := s.unfilled(ctx, end)
	if err != nil {
		return err
	}
	everything = everything || len(due) > 0
	if err := s.copySnapshots(ctx, end, everything); err != nil {
		return err
	}
	if err := s.copyPins(ctx, end); err != nil {
		return err
	}
	if err := s.countKeys(ctx); err != nil || !everything {
		return err
	}
	if err := s.fillIn(ctx, end); err != nil {
		return err
	}
	for _, origin := range due {
		if _, err := s.createObject(ctx, origin+filledSuffix, emptyNote); err != nil {
			return err
		}
	}
	return nil
}

// filledSuffix, after the key of an origin's note, marks that the history before that origin has been copied.
const filledSuffix = ".filled"

var emptyNote = []byte("{}\n")

// unfilled returns the notes of the origins, up to end, whose earlier history is still to be copied.
func (s *session) unfilled(ctx context.Context, end tip) (keys []string, err error) {
	err = retrying(ctx, func() error {
		keys = nil
		return objectstore.ListAll(ctx, s.o.Copy, bucket.CopyOriginPrefix, "", func(o objectstore.Info) error {
			if origin, filled := strings.CutSuffix(o.Key, filledSuffix); filled {
				keys = slices.DeleteFunc(keys, func(k string) bool { return k == origin })
			} else if o.Key <= bucket.CopyOriginKey(end.Revision) {
				keys = append(keys, o.Key)
			}
			return nil
		})
	})
	return keys, err
}

// copySnapshots copies the source's newest sound snapshot that the copy's log has reached, or with all every such one.
func (s *session) copySnapshots(ctx context.Context, end tip, all bool) error {
	source, err := bucket.Snapshots(ctx, s.o.Source)
	if err != nil {
		return err
	}
	have, err := bucket.Snapshots(ctx, s.o.Copy)
	if err != nil {
		return err
	}
	for _, f := range lacking(source, have, end.Revision) {
		if !all && f.Revision < newest(have) {
			break
		}
		last, err := s.copySnapshot(ctx, f, end.agrees, "")
		if err != nil || !all && last != (record.Pos{}) {
			return err
		}
	}
	return nil
}

// copyPins copies the pins that the copy lacks.
func (s *session) copyPins(ctx context.Context, end tip) error {
	source, err := bucket.ListPins(ctx, s.o.Source)
	if err != nil || len(source) == 0 {
		return err
	}
	have, err := bucket.ListPins(ctx, s.o.Copy)
	if err != nil {
		return err
	}
	for _, p := range source {
		if slices.ContainsFunc(have, func(h bucket.Pin) bool { return h.Key == p.Key }) {
			continue
		}
		if _, err := s.copySnapshot(ctx, bucket.File{Revision: p.Revision, Info: p.Info}, end.agrees, ""); err != nil {
			return err
		}
	}
	return nil
}

// lacking returns the files of the source, up to a revision, that the copy doesn't have. The newest comes first.
func lacking(source, have []bucket.File, upTo record.Revision) (files []bucket.File) {
	for _, f := range slices.Backward(source) {
		for len(have) > 0 && have[len(have)-1].Revision > f.Revision {
			have = have[:len(have)-1]
		}
		if f.Revision <= upTo && newest(have) != f.Revision {
			files = append(files, f)
		}
	}
	return files
}

// fillIn copies the older chunks that the source still has, so that the copy reaches as far back as the source.
//
// Their slots may have been freed, and hold the chunk of a deposed Primary. A restore recognises such a chunk by the
// start of a term in a later slot, or by its tombstone. So later slots are copied first, and within a batch those starts.
func (s *session) fillIn(ctx context.Context, end tip) error {
	source, err := bucket.Slots(ctx, s.o.Source, 0)
	if err != nil {
		return err
	}
	have, err := bucket.Slots(ctx, s.o.Copy, 0)
	if err != nil {
		return err
	}
	files := lacking(source, have, end.Revision)
	for all := len(files); len(files) > 0; {
		n := batchLen(files)
		if err := s.fillInBatch(ctx, files[:n]); err != nil {
			return err
		}
		files = files[n:]
		s.o.Progress("older chunks", int64(all-len(files)), int64(all))
	}
	return s.removeOldNotes(ctx, end)
}

func (s *session) fillInBatch(ctx context.Context, files []bucket.File) error {
	var starts, others []object
	err := bucket.ReadChunks(ctx, s.o.Source, files, func(c *bucket.Chunk) error {
		switch {
		case bucket.Gone(c.Err), objectlog.IsFence(&c.Header):
		case c.Err != nil:
			s.leaveOut(c.Info, c.Err)
		case objectOf(c).startsTerm:
			starts = append(starts, objectOf(c))
		default:
			others = append(others, objectOf(c))
		}
		return nil
	})
	if err == nil {
		err = s.beforeWrite(ctx)
	}
	if err == nil {
		err = s.putChunks(ctx, starts)
	}
	if err == nil {
		err = s.putChunks(ctx, others)
	}
	return err
}

// removeOldNotes removes the notes that killed copiers have left of batches that are complete by now.
func (s *session) removeOldNotes(ctx context.Context, end tip) error {
	var page objectstore.Page
	err := retrying(ctx, func() (err error) {
		page, err = s.o.Copy.List(ctx, bucket.CopyBatchPrefix, "", uploads) // few, in case the bucket refuses deletions
		return err
	})
	for _, o := range page.Objects {
		if o.Key < bucket.CopyBatchPrefix+(end.Revision+1).Key() {
			s.removeNote(ctx, o.Key)
		}
	}
	return err
}

// copySnapshot downloads a snapshot or a pin, verifies it, and uploads it. check is called with each record.
// If note isn't empty, an object of that key is created first. last is zero if the snapshot is damaged or gone.
func (s *session) copySnapshot(ctx context.Context, f bucket.File, check func(*record.Record) error, note string) (last record.Pos, err error) {
	if s.knownDamaged(f.Info) {
		return record.Pos{}, nil
	}
	file, err := fsutil.Scratch(s.o.Dir)
	if err != nil {
		return record.Pos{}, fmt.Errorf("making a temporary file for %s: %w", f.Key, err)
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	what, first := "bytes of "+f.Key, record.Revision(0)
	err = snapshot.New(s.o.Source, snapshot.Options{Logger: s.o.Logger}).Download(ctx, f.Key, f.Revision, file, func(r *record.Record, p snapshot.Progress) error {
		first = cmp.Or(first, r.Revision)
		if last = r.Pos(); p.Records%progressRecords == 0 {
			s.o.Progress(what, p.Bytes, p.OfBytes)
		}
		return check(r)
	})
	switch {
	case bucket.Gone(err):
		return record.Pos{}, nil
	case errors.Is(err, ErrOtherHistory): // a record that is damaged fails its own checksum first
		return record.Pos{}, err
	case objectlog.Damaged(err):
		s.leaveOut(f.Info, err)
		return record.Pos{}, nil
	case err != nil:
		return record.Pos{}, err
	}
	if err := s.beforeWrite(ctx); err != nil {
		return record.Pos{}, err
	}
	body, err := s.storedSnapshot(file, first, last.Revision)
	if err != nil {
		return record.Pos{}, fmt.Errorf("copying %s: %w", f.Key, err)
	}
	if err := s.noteAge(ctx, f); err != nil {
		return record.Pos{}, err
	}
	return last, s.upload(ctx, f.Key, body, note)
}

// freshFor is the age up to which a snapshot is copied without a note. So a copier that keeps up leaves no notes behind.
const freshFor = 10 * time.Minute

// noteAge records in the copy when a snapshot or pin was first stored.
func (s *session) noteAge(ctx context.Context, f bucket.File) error {
	notes, err := bucket.ListAges(ctx, s.o.Source)
	stored := notes.Stored(f.Key, f.Modified)
	if err != nil || stored.IsZero() || time.Since(stored) < freshFor && !strings.HasPrefix(f.Key, bucket.PinPrefix) {
		return err
	}
	_, err = s.createObject(ctx, bucket.AgeKey(f.Key, stored), emptyNote)
	return err
}

// progressRecords is how many records go by between two reports of progress.
const progressRecords = 10_000

func (s *session) upload(ctx context.Context, key string, body *io.SectionReader, note string) error {
	if note != "" {
		if _, err := s.createObject(ctx, note, emptyNote); err != nil {
			return err
		}
	}
	size := body.Size()
	created, err := s.create(ctx, key, func() (objectstore.Version, error) {
		return s.o.Copy.PutStream(ctx, key, io.NewSectionReader(body, 0, size), size, objectstore.IfAbsent())
	})
	if created {
		s.count(&s.result.Snapshots, size)
	}
	return err
}
