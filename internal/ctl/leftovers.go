package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// maxLeftover bounds the size of a registration or a lock.
const maxLeftover = 1 << 20

// staleClaims returns the keys of the registrations and locks left over in a bucket that has no history. It returns
// errNotEmpty if any of these objects wasn't written by Netsy, or if the process that wrote it is still running. A
// running node may hold newer data and be waiting for the bucket to be rebuilt.
func (b *clusterBucket) staleClaims(ctx context.Context, leftovers []string) (claims []string, err error) {
	clusterIDs := map[string]bool{}
	for _, key := range leftovers {
		if !bucket.IsLock(key) && !strings.HasPrefix(key, registry.NodesPrefix) {
			continue
		}
		body, _, err := objectstore.ReadAll(ctx, b.store, key, maxLeftover)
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
			return nil, notEmpty(b.store, []string{key})
		}
		id, _ := encryption.UnmarkID(doc.ClusterID)
		claims, clusterIDs[id] = append(claims, key), true
	}
	for id := range clusterIDs {
		if name, address, err := findLive(ctx, b.store, id); err != nil {
			return nil, err
		} else if name != "" {
			return nil, fmt.Errorf("%s: %w: %s uses it, and answers at %s: stop that process first; "+
				"or, to keep the data of running nodes, rebuild the bucket (docs/guides/lost-bucket.md)", b.store, errNotEmpty, name, address)
		}
	}
	return claims, nil
}

// deleteClaims deletes the objects returned by staleClaims. If a registration remained, its node could join the new
// cluster with the old cluster's data on its disk.
func (b *clusterBucket) deleteClaims(ctx context.Context, claims []string, p *progress) error {
	for _, key := range claims {
		err := b.store.Delete(ctx, key, objectstore.Always())
		switch {
		case err == nil:
			p.step("deleted %q, which a stopped process left in %s", key, b.store)
		case bucket.IsLock(key) && errors.Is(err, objectstore.ErrPermanent):
			// The operator's access policy doesn't allow deleting locks. The new cluster takes over the lock once it
			// expires.
		default:
			return fmt.Errorf("deleting %q, which a stopped process left in %s: %w", key, b.store, err)
		}
	}
	return nil
}

// findLive returns the name and address of a node or an elector that answers, or empty strings if none does.
func findLive(ctx context.Context, st objectstore.Store, clusterID string) (name, address string, err error) {
	// Even a refused handshake shows that a process is running, so this certificate need not be published.
	member, err := trust.New(st, nil, identity.Identity{ClusterID: clusterID, Role: identity.RoleAdmin, Name: target.AdminName()}, identity.Options{})
	if err != nil {
		return "", "", err
	}
	return admission.FindLive(ctx, st, clusterID, member.Source)
}
