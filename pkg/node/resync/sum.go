package resync

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/cespare/xxhash/v2"

	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// digest maps the hash of each live key to the hash of the key's last record. The resulting checksum depends only on
// the current state, not on how much history a copy retains. Nodes of different versions compare checksums, so the
// algorithm must never change.
type digest map[uint64]uint64

func (d digest) add(r *record.Record) {
	if r.Internal() && !auth.Concerns(r.Key) && !bytes.HasPrefix(r.Key, []byte(record.LeasesKey)) {
		return
	}
	key := xxhash.Sum64(r.Key)
	if r.Deleted {
		delete(d, key)
		return
	}
	fields := make([]byte, 0, 6*8)
	for _, n := range [...]uint64{key, xxhash.Sum64(r.Value), uint64(r.CreateRevision), uint64(r.Revision), uint64(r.Version), uint64(r.Lease)} {
		fields = binary.LittleEndian.AppendUint64(fields, n)
	}
	d[key] = xxhash.Sum64(fields)
}

func (d digest) sum() (sum uint64) {
	for _, hash := range d {
		sum += hash
	}
	return sum
}

// sumOfCopy returns the checksum of the keys, leases and users in a node's database at revision rev.
func sumOfCopy(ctx context.Context, store *mvcc.Store, rev record.Revision) (uint64, error) {
	c, err := store.Copy(ctx, rev)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	return sumUpTo(ctx, c, c.Revision)
}

// sumOfStored is sumOfCopy for a position that need not be published, as on a node that has no Primary.
func sumOfStored(ctx context.Context, store *mvcc.Store, at record.Pos) (uint64, error) {
	c, err := copyWith(ctx, store, at)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	return sumUpTo(ctx, c, at.Revision)
}

// copyWith begins a copy that has the state at the given position.
func copyWith(ctx context.Context, store *mvcc.Store, at record.Pos) (*disklog.Copy, error) {
	c, err := store.CopyStored(ctx)
	if err != nil {
		return nil, err
	}
	has, err := store.PosAt(ctx, at.Revision)
	if err == nil && (has != at || at.Revision < max(c.Compacted, 1) || at.Revision > c.Revision) {
		err = fmt.Errorf("the copy doesn't have position %v", at)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func sumUpTo(ctx context.Context, c *disklog.Copy, rev record.Revision) (uint64, error) {
	d := digest{}
	if err := eachUpTo(ctx, c, rev, d.add); err != nil {
		return 0, err
	}
	return d.sum(), nil
}

// advanceEvery is the number of records between reports of progress.
const advanceEvery = 128

func eachUpTo(ctx context.Context, c *disklog.Copy, rev record.Revision, fn func(*record.Record)) error {
	for n := 1; ; n++ {
		r, err := c.Next(ctx)
		if err == io.EOF || (err == nil && r.Revision > rev) {
			return nil
		}
		if err != nil {
			return err
		}
		fn(r)
		if n%advanceEvery == 0 {
			progress.Advance(ctx)
		}
	}
}

// sumOfBucket is sumOfCopy for the history in the bucket.
func sumOfBucket(ctx context.Context, bucket objectstore.Store, rev record.Revision) (uint64, error) {
	d := digest{}
	_, err := replay.Read(ctx, replay.Source{Store: bucket}, replay.Target{Revision: rev}, replay.Visitor{
		Reset:  func(replay.Base) error { clear(d); return nil },
		Record: func(r *record.Record) error { d.add(r); return nil },
	})
	return d.sum(), err
}
