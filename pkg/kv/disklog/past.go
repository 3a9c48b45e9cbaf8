package disklog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"unsafe"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// This file tells how a published state differs from an earlier one.

// readOld runs fn in a read transaction that has every record that the state at a past revision needs.
func (k *KeyReader) readOld(ctx context.Context, at record.Revision, fn func(*block.Reader) error) error {
	return k.db.readConn(ctx, "read at an old revision", func(tx sqlfile.Querier) error {
		if err := k.db.checkCompacted(ctx, tx, at); err != nil {
			return err
		}
		records := block.NewReader(ctx, tx, block.Live)
		defer records.Close()
		return fn(records)
	})
}

// EntryAt returns the record that a key had at the past revision at, or nil if the key didn't exist. The caller knows the
// key at the published revision now: modified is the revision of its record there, or 0 if it doesn't exist.
func (k *KeyReader) EntryAt(ctx context.Context, key []byte, at, now, modified record.Revision) (then *kvbase.Entry, err error) {
	err = k.readOld(ctx, at, func(records *block.Reader) error {
		e, err := k.followBack(records, key, modified, at)
		if e == nil && err == nil {
			e, err = k.firstReplaced(records, key, at+1, now)
		}
		if e != nil {
			then = new(e.Entry)
			then.Key = key // the reader reuses the memory of its own
		}
		return err
	})
	return then, err
}

// maxHops limits how many of a key's records followBack reads. Each hop costs about as much as scanning a few dozen records.
const maxHops = 256

// followBack returns the record at a past revision of a key, by following its records backwards from
// the one at rev. It returns nil if only a scan of the history can tell: the key has been deleted since, or may have been, or its
// records are too many.
func (k *KeyReader) followBack(records *block.Reader, key []byte, rev, at record.Revision) (*block.Entry, error) {
	if rev == 0 {
		return nil, nil
	}
	for range maxHops + 1 {
		e, err := k.entryAt(records, key, rev)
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
func (k *KeyReader) firstReplaced(records *block.Reader, key []byte, from, to record.Revision) (*block.Entry, error) {
	var replaced record.Revision
	err := eachWithoutGap(records, from, to, kvbase.NewKeyRange(key, nil), &k.db.deletions, func(e *block.Entry) error {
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
	return k.entryAt(records, key, replaced)
}

// entryAt returns a record to which a state or another record refers.
func (k *KeyReader) entryAt(records *block.Reader, key []byte, rev record.Revision) (*block.Entry, error) {
	e, err := records.EntryAt(rev, key, &k.db.largeRevisions)
	if e == nil && err == nil {
		return nil, missingRecord(key, rev)
	}
	return e, err
}

// missingRecord reports the lack of a record to which a state or another record refers.
func missingRecord(key []byte, rev record.Revision) error {
	return fmt.Errorf("%w: there is no record of key %q at revision %d", ErrCorrupt, key, rev)
}

// Undo calls fn once for each of the keys that changed after the past revision at, up to the published revision now. fn
// gets the key's record at the past revision, or nil if it didn't exist, and must keep neither argument. With onlyNames, the
// record has only its key, which saves looking it up.
func (k *KeyReader) Undo(ctx context.Context, keys kvbase.KeyRange, at, now record.Revision, onlyNames bool, fn func(key []byte, then *kvbase.Entry)) error {
	return k.readOld(ctx, at, func(records *block.Reader) error {
		var wanted []*replacedPut
		var name kvbase.Entry
		seen := map[string]struct{}{}
		err := eachWithoutGap(records, at+1, now, keys, &k.db.deletions, func(e *block.Entry) error {
			if _, again := seen[string(e.Key)]; again || record.IsReserved(e.Key) {
				return nil
			}
			key := bytes.Clone(e.Key)
			seen[unsafe.String(unsafe.SliceData(key), len(key))] = struct{}{} // one copy serves both
			switch {
			case e.Created || e.PrevRevision == 0:
				fn(key, nil)
			case onlyNames:
				name.Key = key
				fn(key, &name)
			default: // a key's first change names the record that it replaced
				wanted = append(wanted, &replacedPut{Put: block.Put{Revision: e.PrevRevision, Key: key}})
			}
			return nil
		})
		if err != nil {
			return err
		}
		return findReplaced(records, wanted, fn)
	})
}

// replacedPut is a record that a later change names.
type replacedPut struct {
	block.Put
	found bool
}

// findReplaced calls fn with the entry of each wanted record. It fails if one is not stored.
func findReplaced(records *block.Reader, wanted []*replacedPut, fn func(key []byte, then *kvbase.Entry)) error {
	err := records.FindPuts(wanted, func(r *replacedPut) block.Put { return r.Put }, func(r *replacedPut, e *block.Entry) {
		fn(r.Key, &e.Entry)
		r.found = true
	})
	for _, r := range wanted {
		if err == nil && !r.found {
			return missingRecord(r.Key, r.Revision)
		}
	}
	return err
}
