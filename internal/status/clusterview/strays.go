package clusterview

import (
	"context"
	"strings"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Strays returns the keys of foreign objects among the snapshots, registrations and chunks, on a best-effort basis. It
// skips the chunks covered by the newest snapshot, of which there may be millions. It costs at least three listings, so
// call it only after a problem has been detected.
func (r *Reader) Strays(ctx context.Context) (keys []string) {
	list := func(prefix, after string, own func(key string) bool) {
		// The error is ignored, because the Reader's other methods report bucket failures.
		_ = objectstore.ListAll(ctx, r.store, prefix, after, func(o objectstore.Info) error {
			if !own(o.Key) {
				keys = append(keys, o.Key)
			}
			return nil
		})
	}
	covered := ""
	list(objectlog.SnapshotPrefix, "", func(key string) bool {
		rev, err := objectlog.ParseSnapshotKey(key)
		if err == nil {
			covered = objectlog.ChunkKey(rev)
		}
		return err == nil
	})
	list(objectlog.ChunkPrefix, covered, func(key string) bool {
		_, err := objectlog.ParseChunkKey(key)
		return err == nil
	})
	list(registry.NodesPrefix, "", func(key string) bool { return strings.HasSuffix(key, ".json") && strings.Count(key, "/") == 1 })
	return keys
}
