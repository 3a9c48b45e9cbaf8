// Package age remembers when snapshots and pins that came from another bucket were first stored. Retention goes by that
// time, and an object store gives every copy the time of its own upload.
package age

import (
	"context"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// prefix is where the notes lie. A note's key says everything, so the right to list is enough to read it.
const prefix = "copy/ages/"

// NoteKey is the key of the note that an object was first stored at a time. The note is written before the object.
func NoteKey(key string, stored time.Time) string {
	return fmt.Sprintf("%s%s.%d", prefix, key, stored.UnixMilli())
}

// Notes has the time at which each copied object was first stored, by the object's key.
type Notes map[string]time.Time

// List returns a bucket's notes. It comes after the listing of the objects that they are about.
func List(ctx context.Context, st objectstore.Store) (Notes, error) {
	notes := Notes{}
	err := retry.Do(ctx, retry.Attempts, func(int, error) {}, func() error {
		return objectstore.ListAll(ctx, st, prefix, "", func(o objectstore.Info) error {
			suffix := path.Ext(o.Key)
			if ms, err := strconv.ParseInt(strings.TrimPrefix(suffix, "."), 10, 64); err == nil {
				notes[strings.TrimSuffix(strings.TrimPrefix(o.Key, prefix), suffix)] = time.UnixMilli(ms).UTC()
			}
			return nil
		})
	})
	if err != nil {
		return nil, fmt.Errorf("listing the ages of copied objects: %w", err)
	}
	return notes, nil
}

// Stored returns when an object was first stored, given the time that its bucket shows.
func (n Notes) Stored(key string, modified time.Time) time.Time {
	if first, ok := n[key]; ok && first.Before(modified) {
		return first
	}
	return modified
}
