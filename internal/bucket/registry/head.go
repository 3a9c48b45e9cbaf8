package registry

import (
	"context"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Trust says how a cluster's processes know each other's certificates.
type Trust string

const (
	TrustCA     Trust = ""       // a CA has signed them; cluster.json has no such field, as in earlier versions
	TrustBucket Trust = "bucket" // they are in the bucket, below trust/
)

// Head is what a process has to know of cluster.json before it knows the cluster's id.
type Head struct {
	ClusterID string
	Trust     Trust
	Encrypted bool
}

// ReadHead reads the Head of whichever cluster lives in the bucket. Without a cluster.json it returns ErrNotFound.
func ReadHead(ctx context.Context, store objectstore.Store) (Head, error) {
	b, _, err := objectstore.ReadAll(ctx, store, ClusterKey, maxDocument)
	if err != nil {
		return Head{}, readError(ClusterKey, err)
	}
	o, err := parseObject(b)
	if err != nil {
		return Head{}, &DamagedError{Key: ClusterKey, Err: err}
	}
	var h Head
	f := &fields{key: ClusterKey, obj: o}
	f.get("cluster_id", &h.ClusterID)
	f.optional("trust", &h.Trust)
	if f.err != nil {
		return Head{}, f.err
	}
	h.ClusterID, h.Encrypted = encryption.UnmarkID(h.ClusterID)
	return h, nil
}
