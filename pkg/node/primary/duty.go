package primary

import (
	"context"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// These methods let a Config.Duty see how far the term has come, and move an idle cluster on.

// Revision returns the last committed revision.
func (t *Term) Revision() record.Revision { return t.cfg.Store.Snapshot().Revision() }

// LoggedKey returns the key id in the header of the object log's last chunk.
func (t *Term) LoggedKey() datafile.KeyID { return *t.loggedKey.Load() }

// WriteEmpty commits two revisions that clients don't see: the first creates a key, and the second deletes that key. It
// returns the second revision.
func (t *Term) WriteEmpty(ctx context.Context) (record.Revision, error) {
	write := func(change func(*keyspace.Working, keyspace.Stamp) *keyspace.Change) (record.Revision, error) {
		rev, err := t.propose(ctx, nil, written(nil), func(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
			ch := change(w, s)
			return w.Revision(), ch, nil
		})
		if err != nil {
			return 0, err
		}
		return rev.(record.Revision), nil
	}
	begun, err := write((*keyspace.Working).BeginEmpty)
	if err != nil {
		return 0, err
	}
	return write(func(w *keyspace.Working, s keyspace.Stamp) *keyspace.Change { return w.EndEmpty(begun, s) })
}
