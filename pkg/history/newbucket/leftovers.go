package newbucket

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// maxLeftover bounds the size of a registration or a lock.
const maxLeftover = 1 << 20

// staleClaims returns the keys of the registrations and locks left over in a bucket that has no history. It returns
// ErrNotEmpty if any of these objects wasn't written by Netsy, or if the process that wrote it is still running. A
// running node may hold newer data and be waiting for the bucket to be rebuilt.
func (b Bucket) staleClaims(ctx context.Context, leftovers []string) (claims []string, err error) {
	clusterIDs := map[string]bool{}
	for _, key := range leftovers {
		if !bucket.IsLock(key) && !strings.HasPrefix(key, registry.NodesPrefix) {
			continue
		}
		body, _, err := objectstore.ReadAll(ctx, b.Store, key, maxLeftover)
		if bucket.Gone(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		var doc struct {
			ClusterID string `json:"cluster_id"`
			WriteID   string `json:"write_id"`
		}
		if json.Unmarshal(body, &doc) != nil || doc.ClusterID == "" || doc.WriteID == "" {
			return nil, NotEmpty(b.Store, []string{key})
		}
		claims, clusterIDs[leaderlock.ClusterIDOf(doc.ClusterID)] = append(claims, key), true
	}
	for id := range clusterIDs {
		if name, address, err := b.FindLive(ctx, b.Store, id); err != nil {
			return nil, err
		} else if name != "" {
			return nil, fmt.Errorf("%s: %w: %s uses it, and answers at %s: stop that process first; "+
				"or, to keep the data of running nodes, rebuild the bucket (docs/recover/lost-disks-or-bucket.md)", b.Store, ErrNotEmpty, name, address)
		}
	}
	return claims, nil
}

// DeleteClaims deletes the objects that CheckEmpty has returned. If a registration remained, its node could join the new
// cluster with the old cluster's data on its disk.
func (b Bucket) DeleteClaims(ctx context.Context, claims []string, p Progress) error {
	for _, key := range claims {
		err := b.Store.Delete(ctx, key, objectstore.Always())
		switch {
		case err == nil:
			p.Step("deleted %q, which a stopped process left in %s", key, b.Store)
		case bucket.IsLock(key) && errors.Is(err, objectstore.ErrPermanent):
			// The operator's access policy doesn't allow deleting locks. The new cluster takes over the lock once it
			// expires.
		default:
			return fmt.Errorf("deleting %q, which a stopped process left in %s: %w", key, b.Store, err)
		}
	}
	return nil
}
