package gcs

import (
	"context"
	"errors"

	"cloud.google.com/go/storage"
	"google.golang.org/api/iterator"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

var _ objectstore.Retainer = (*Store)(nil)

// Retained lists old versions and soft-deleted objects.
func (s *Store) Retained(ctx context.Context, fn func(how string, o objectstore.Info)) error {
	a := provider.BeginList(ctx)
	defer a.Close()
	for how, q := range map[string]*storage.Query{"old versions": {Versions: true}, "soft-deleted": {SoftDeleted: true}} {
		q.Prefix, q.Projection = s.prefix, storage.ProjectionNoACL
		for it := s.bucket.Retryer(retryReads...).Objects(a.Context(), q); ; {
			attrs, err := it.Next()
			if errors.Is(err, iterator.Done) {
				break
			}
			if err != nil {
				return s.failed(a, request{op: "list", list: true}, err)
			}
			if q.SoftDeleted || !attrs.Deleted.IsZero() {
				fn(how, s.infoOf(attrs))
			}
		}
	}
	return nil
}
