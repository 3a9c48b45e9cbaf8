package mvcc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/mvcc/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/record"
)

// This file derives the state at a past revision from a later one, the base, which must be published.

// rangeOld evaluates req at req.Revision.
func (s *Store) rangeOld(ctx context.Context, base *Snapshot, req *etcdserverpb.RangeRequest, b *budget) (*etcdserverpb.RangeResponse, error) {
	start, at, keys := time.Now(), record.Revision(req.Revision), newKeyRange(req.Key, req.RangeEnd)
	if pinned := s.pins.at(at, keys); pinned != nil {
		if single(req.RangeEnd) {
			return s.answerOld(ctx, find(pinned.tree, req.Key), req, base.rev, b)
		}
		return rangeTree(ctx, s.values, pinned.tree, req, base.rev, b)
	}
	defer func() { s.metrics.oldRangeSeconds.Observe(time.Since(start).Seconds()) }()
	if single(req.RangeEnd) {
		it, err := s.itemAt(ctx, base, req.Key, at)
		if err != nil {
			return nil, err
		}
		return s.answerOld(ctx, it, req, base.rev, b)
	}
	state, err := s.stateAt(ctx, base, at, keys, req.CountOnly)
	if err != nil {
		return nil, err
	}
	resp, err := rangeTree(ctx, s.values, state.tree, req, base.rev, b)
	if err == nil && resp.More {
		s.pin(state, base)
	}
	return resp, err
}

// answerOld answers a request for one key with its past item, which may be nil. Unlike rangeTree, it caches the value only
// if it is still current. No write would ever drop another one from the cache.
func (s *Store) answerOld(ctx context.Context, it *item, req *etcdserverpb.RangeRequest, header record.Revision, b *budget) (*etcdserverpb.RangeResponse, error) {
	f := found{bare: needsNoValues(req)}
	if it != nil {
		f.add(it)
	}
	return answer(ctx, s.values, req, f, int64(len(f.kvs)), header, b)
}

// readOld runs fn in a read transaction that has every record that the state at a past revision needs.
func (s *Store) readOld(ctx context.Context, at record.Revision, fn func(*block.Reader) error) error {
	return s.readConn(ctx, "read at an old revision", func(tx sqlfile.Querier) error {
		if err := s.checkCompacted(ctx, tx, at); err != nil {
			return err
		}
		records := block.NewReader(ctx, tx, block.Live)
		defer records.Close()
		return fn(records)
	})
}

// itemAt returns the item of a key at a past revision, or nil if the key didn't exist.
func (s *Store) itemAt(ctx context.Context, base *Snapshot, key []byte, at record.Revision) (then *item, err error) {
	now := find(base.tree, key)
	if record.IsReserved(key) || (now != nil && now.pos.Revision() <= at) {
		return now, nil
	}
	err = s.readOld(ctx, at, func(records *block.Reader) error {
		e, err := s.followBack(records, now, at)
		if e == nil && err == nil {
			e, err = s.firstReplaced(records, key, at+1, base.rev)
		}
		if e != nil {
			then = itemOfEntry(e, nil)
		}
		return err
	})
	return then, err
}

// maxHops limits how many of a key's records followBack reads. Each hop costs about as much as scanning a few dozen records.
const maxHops = 256

// followBack returns the record at a past revision of the key that now has the given item, by following its records
// backwards. It returns nil if only a scan of the history can tell: the key has been deleted since, or may have been, or its
// records are too many.
func (s *Store) followBack(records *block.Reader, now *item, at record.Revision) (*block.Entry, error) {
	if now == nil {
		return nil, nil
	}
	rev := now.pos.Revision()
	for range maxHops + 1 {
		e, err := s.entryAt(records, now.key(), rev)
		if err != nil || rev <= at {
			return e, err
		}
		if e.Created {
			break
		}
		rev = e.PrevRevision
	}
	return nil, nil
}

// errChanged ends the scan of firstReplaced.
var errChanged = errors.New("mvcc: the key has changed")

// firstReplaced returns the record that the key's first change in the revisions from..to replaced. It returns nil if there
// is no such change, or if it created the key.
func (s *Store) firstReplaced(records *block.Reader, key []byte, from, to record.Revision) (*block.Entry, error) {
	var replaced record.Revision
	err := eachWithoutGap(records, from, to, newKeyRange(key, nil), &s.deletions, func(e *block.Entry) error {
		if !e.Created {
			replaced = e.PrevRevision
		}
		return errChanged
	})
	switch {
	case !errors.Is(err, errChanged):
		return nil, err
	case replaced == 0:
		return nil, nil
	}
	return s.entryAt(records, key, replaced)
}

// entryAt returns a record to which the tree or another record refers.
func (s *Store) entryAt(records *block.Reader, key []byte, rev record.Revision) (*block.Entry, error) {
	e, err := records.EntryAt(rev, key, &s.largeRevisions)
	if e == nil && err == nil {
		return nil, missingRecord(key, rev)
	}
	return e, err
}

// missingRecord reports the lack of a record to which the tree or another record refers.
func missingRecord(key []byte, rev record.Revision) error {
	return fmt.Errorf("%w: there is no record of key %q at revision %d", ErrCorrupt, key, rev)
}

// stateAt returns the state of the keys at a past revision. It scans all later changes, however few keys
// are wanted. With onlyNames, the tree shows only which keys existed.
func (s *Store) stateAt(ctx context.Context, base *Snapshot, at record.Revision, keys keyRange, onlyNames bool) (pin, error) {
	s.publishMu.Lock()
	state := pin{rev: at, keys: keys, tree: base.tree.Copy()}
	s.publishMu.Unlock()
	err := s.readOld(ctx, at, func(records *block.Reader) (err error) {
		state.undone, err = s.undoChanges(records, state.tree, keys, at+1, base.rev, onlyNames)
		return err
	})
	return state, err
}

// undoChanges takes the changes of the keys in the revisions from..to out of t, and returns how many keys had one.
// The first change of each key names the record that it replaced.
func (s *Store) undoChanges(records *block.Reader, t *tree, keys keyRange, from, to record.Revision, onlyNames bool) (int, error) {
	type replaced struct {
		block.Put
		found bool
	}
	var wanted []*replaced
	seen := map[string]struct{}{}
	err := eachWithoutGap(records, from, to, keys, &s.deletions, func(e *block.Entry) error {
		if _, again := seen[string(e.Key)]; again || record.IsReserved(e.Key) {
			return nil
		}
		key := bytes.Clone(e.Key)
		seen[asString(key)] = struct{}{}
		switch {
		case e.Created || e.PrevRevision == 0:
			t.Delete(pivot(key))
		case onlyNames:
			t.Set(pivot(key))
		default:
			wanted = append(wanted, &replaced{Put: block.Put{Revision: e.PrevRevision, Key: key}})
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	err = records.FindPuts(wanted, func(r *replaced) block.Put { return r.Put }, func(r *replaced, e *block.Entry) {
		t.Set(itemOfEntry(e, nil))
		r.found = true
	})
	for _, r := range wanted {
		if err == nil && !r.found {
			return 0, missingRecord(r.Key, r.Revision)
		}
	}
	return len(seen), err
}
