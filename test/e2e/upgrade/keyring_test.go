//go:build linux

package upgrade

import (
	"context"
	"errors"
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestKeyringInTheWrongBucket lets a 0.3.0 node write a keyring into an unencrypted cluster's bucket, and recovers as
// pkg/bucket/keyring/DESIGN.md describes.
func TestKeyringInTheWrongBucket(t *testing.T) {
	t.Parallel()
	prod, staging := newCluster(t, cluster.Nodes(1)), newCluster(t, cluster.Encrypted())
	stray := staging.Node("stray")
	staging.startAll(third).Stop()
	node := prod.startAll(third)
	_, err := node.Etcd().Put(prod.ctx, "key", "value")
	prod.must(err)
	node.Stop()

	stray.Start("--bucket", prod.Bucket.URL()).AwaitOutput("elector_took_office")
	prod.Await("cluster.json is marked as encrypted", func(ctx context.Context) error {
		head, err := registry.ReadHead(ctx, prod.Bucket.Open())
		if err == nil && !head.Encrypted {
			err = errors.New("it is not")
		}
		return err
	})
	stray.Stop()
	if status := prod.as(now, node).Run(); status != 78 {
		t.Fatalf("exit status %d in the spoilt bucket", status)
	}

	prod.Ctl("encryption", "cancel")
	got, err := prod.startAll(now).Etcd().Get(prod.ctx, "key")
	if prod.must(err); got.Count != 1 {
		t.Error("the key is lost")
	}
}
