package watch

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/netsy-io/netsy/pkg/record"
)

const (
	blocksPerChunk  = 10       // see Options.ChunkRevisions
	maxOutlineBytes = 1 << 20  // a block with more keys than this gets no outline
	allOutlineBytes = 16 << 20 // about 200,000 revisions of Kubernetes
	keyOverhead     = 16       // a string's header
)

var errManyKeys = errors.New("watch: too many keys for an outline")

// outlines lets lagging watches share one read of the history. An outline lists the keys that a
// block of revisions has changed, so a watch on other keys can skip that block.
type outlines struct {
	history History
	block   record.Revision // the length of a block; each begins at a multiple of it

	mu     sync.Mutex // held while an outline is read, so that it is read once
	blocks map[record.Revision]outline
	bytes  int
}

type outline struct {
	keys  []string // sorted
	bytes int
	dense bool // the keys were too many to keep
}

func (o outline) touches(s span) bool {
	i, _ := slices.BinarySearch(o.keys, s.lo)
	return o.dense || i < len(o.keys) && s.below(o.keys[i])
}

// narrow returns the first part of [from, to] that may have changed a key in s. The part is empty
// if first exceeds last. Blocks that end after published are not complete yet.
func (c *outlines) narrow(
	ctx context.Context, s span, from, to, published record.Revision,
) (first, last record.Revision) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for from <= to {
		start := from - from%c.block
		end := start + c.block - 1
		if end > published || c.of(ctx, start).touches(s) {
			return from, min(to, end)
		}
		from = end + 1
	}
	return from, to
}

// of returns the outline of the block at start. If the block can't be read, every watch must try
// for itself, and so learns whether its own revisions are compacted or damaged.
func (c *outlines) of(ctx context.Context, start record.Revision) outline {
	if o, ok := c.blocks[start]; ok {
		return o
	}
	o, err := c.read(ctx, start)
	if err != nil {
		return outline{dense: true}
	}
	for c.bytes += o.bytes; c.bytes > allOutlineBytes; { // all watches end in the newest blocks
		oldest := slices.Min(slices.Collect(maps.Keys(c.blocks)))
		c.bytes -= c.blocks[oldest].bytes
		delete(c.blocks, oldest)
	}
	c.blocks[start] = o
	return o
}

func (c *outlines) read(ctx context.Context, start record.Revision) (outline, error) {
	keys, bytes := map[string]bool{}, keyOverhead
	from := max(start, c.history.CompactRevision(), 1)
	err := c.history.ChangedKeys(ctx, from, start+c.block-1, func(key []byte) error {
		if !keys[string(key)] {
			keys[string(key)] = true
			bytes += len(key) + keyOverhead
		}
		if bytes > maxOutlineBytes {
			return errManyKeys
		}
		return nil
	})
	if errors.Is(err, errManyKeys) {
		return outline{dense: true, bytes: keyOverhead}, nil
	}
	return outline{keys: slices.Sorted(maps.Keys(keys)), bytes: bytes}, err
}
