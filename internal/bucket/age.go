package bucket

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

// This file remembers when snapshots and pins that came from another bucket were first stored. Retention goes by that
// time, and an object store gives every copy the time of its own upload.

// agePrefix is where the notes lie. A note's key says everything, so the right to list is enough to read it.
const agePrefix = "copy/ages/"

// AgeKey is the key of the note that an object was first stored at a time. The note is written before the object.
func AgeKey(key string, stored time.Time) string {
	return fmt.Sprintf("%s%s.%d", agePrefix, key, stored.UnixMilli())
}

// Ages has the time at which each copied object was first stored, by the object's key.
type Ages map[string]time.Time

// ListAges returns a bucket's notes. It comes after the listing of the objects that they are about.
func ListAges(ctx context.Context, st objectstore.Store) (Ages, error) {
	notes := Ages{}
	err := retry.Request(ctx, func() error {
		return objectstore.ListAll(ctx, st, agePrefix, "", func(o objectstore.Info) error {
			suffix := path.Ext(o.Key)
			if ms, err := strconv.ParseInt(strings.TrimPrefix(suffix, "."), 10, 64); err == nil {
				notes[strings.TrimSuffix(strings.TrimPrefix(o.Key, agePrefix), suffix)] = time.UnixMilli(ms).UTC()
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
func (n Ages) Stored(key string, modified time.Time) time.Time {
	if first, ok := n[key]; ok && first.Before(modified) {
		return first
	}
	return modified
}
