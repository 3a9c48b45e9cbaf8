package scrub

import (
	"context"
	"errors"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/pkg/record"
)

// present describes the objects from which a new node would load the current state.
type present struct {
	holdings
	base   Span // the snapshot to load; zero to start from the first chunk
	broken bool
}

// maxRechecks limits how often confirmedPresent reads the bucket to get the same result twice in a row.
const maxRechecks = 4

// confirmedPresent reports damage only if two consecutive reads agree, because a single read can race with a compactor.
func (c *Checker) confirmedPresent(ctx context.Context, depth Depth) (present, error) {
	if depth > Changes {
		c.verified = nil
	}
	var last present
	for range maxRechecks {
		p, err := c.readPresent(ctx, depth)
		if err != nil || !p.broken && len(p.damaged) == 0 || p.broken == last.broken && slices.Equal(p.damaged, last.damaged) {
			return p, err
		}
		last = p
	}
	return last, errors.New("objects keep changing while they are read")
}

// readPresent reads the same objects as a new node: the newest snapshot, or the second-newest if that is damaged, and
// the chunks after it.
func (c *Checker) readPresent(ctx context.Context, depth Depth) (p present, err error) {
	snapshots, err := bucket.Snapshots(ctx, c.checked)
	if err != nil {
		return p, err
	}
	found, end := map[string]verifiedFile{}, logEnd{}
	for i, f := range slices.Backward(snapshots) {
		end.snapshot = max(end.snapshot, f.Revision)
		if p.base, err = c.readBase(ctx, &p.holdings, f, depth); err != nil {
			return p, err
		}
		if p.base.To > 0 {
			found[f.Key] = verifiedFile{version: f.Version, size: f.Size, holds: p.base}
			break
		}
		p.broken = i <= len(snapshots)-2 // nodes don't read chunks that two snapshots cover, because those slots may have been freed
	}
	chunks, err := bucket.ChunksAfter(ctx, c.checked, p.base.To)
	if err != nil {
		return p, err
	}
	if err := c.readChanged(ctx, &p.holdings, chunks, found); err != nil {
		return p, err
	}
	for _, f := range chunks {
		s, ok := found[f.Key]
		if ok {
			p.addChunk(s.holds)
		}
		end.slot, end.last = f.Revision, record.Pos{Epoch: s.epoch, Revision: s.holds.To}
	}
	last := max(end.snapshot, end.slot)
	if c.o.Copy != nil {
		last = max(last, 1) // an empty copy restores nothing
	}
	if !p.broken {
		p.noteGaps(Span{p.base.To + 1, last})
	}
	p.broken = p.broken || p.reach(p.base.To) < last
	c.verified, c.end = found, end
	return p, nil
}

// readBase returns the revisions in a snapshot, or zero if it is damaged or missing.
func (c *Checker) readBase(ctx context.Context, h *holdings, f bucket.File, depth Depth) (Span, error) {
	if s, seen := c.verified[f.Key]; seen && s.is(f) {
		return s.holds, nil
	}
	for _, d := range c.record.Damaged {
		if depth == Changes && d.Key == f.Key && d.Version == f.Version {
			h.damaged = append(h.damaged, d)
			return Span{}, nil
		}
	}
	return c.readSnapshot(ctx, h, f)
}

// readSnapshot verifies a whole snapshot or pin, and returns its revisions, or zero if it is damaged or missing.
func (c *Checker) readSnapshot(ctx context.Context, h *holdings, f bucket.File) (Span, error) {
	info, err := c.snapshots.At(f.Key).Verify(ctx, f.Revision, nil)
	if err != nil {
		return Span{}, h.note(f, err)
	}
	return Span{info.Purged + 1, f.Revision}, nil
}

// readChanged adds the intact chunks to the given map. It doesn't read a chunk again if its listed version is already
// verified.
func (c *Checker) readChanged(ctx context.Context, h *holdings, chunks []bucket.File, found map[string]verifiedFile) error {
	var changed []bucket.File
	for _, f := range chunks {
		if s, seen := c.verified[f.Key]; seen && s.is(f) {
			found[f.Key] = s
		} else {
			changed = append(changed, f)
		}
	}
	return bucket.ScanChunks(ctx, c.checked, changed, func(ch *bucket.Chunk) error {
		if len(ch.Records) > 0 {
			found[ch.Key] = verifiedFile{ch.Version, ch.Size, Span{ch.Revision, ch.Last().Revision}, ch.Last().Epoch}
		}
		return h.note(ch.File, ch.Err)
	})
}
