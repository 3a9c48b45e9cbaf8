package registry

import (
	"context"

	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Trust determines how a cluster's processes verify each other's certificates.
type Trust string

const (
	TrustCA     Trust = ""       // certificates are signed by a CA; cluster.json omits the field, as in earlier releases
	TrustBucket Trust = "bucket" // certificates are published in the bucket, under trust/
)

// Head holds the fields of cluster.json that a process needs before it knows the cluster's id.
type Head struct {
	ClusterID string
	Trust     Trust
	Encrypted bool
}

// ReadHead reads cluster.json without checking the cluster's id. It returns ErrNotFound if the document is missing.
func ReadHead(ctx context.Context, store objectstore.Store) (Head, error) {
	b, info, err := objectstore.ReadAll(ctx, store, ClusterKey, maxDocument)
	if err != nil {
		return Head{}, readError(ClusterKey, err)
	}
	return parseHead(b, info.Version)
}

// ReadAnyCluster reads cluster.json, whatever its cluster id. If only the Head can be decoded, or the cluster is
// retired, it returns the Head together with the error.
func ReadAnyCluster(ctx context.Context, store objectstore.Store) (*Head, Cluster, error) {
	b, info, err := objectstore.ReadAll(ctx, store, ClusterKey, maxDocument)
	if err != nil {
		return nil, Cluster{}, readError(ClusterKey, err)
	}
	head, err := parseHead(b, info.Version)
	if err != nil {
		return nil, Cluster{}, err
	}
	c, err := parseCluster(b, info.Version, head.ClusterID)
	return &head, c, err
}

func parseHead(b []byte, v objectstore.Version) (Head, error) {
	o, err := parseClusterObject(b, v)
	if err != nil {
		return Head{}, err
	}
	var s struct {
		ClusterID string `json:"cluster_id"`
		Trust     Trust  `json:"trust"`
	}
	if err := o.decode(&s, "/cluster_id"); err != nil {
		return Head{}, err
	}
	h := Head{Trust: s.Trust}
	h.ClusterID, h.Encrypted = encryption.UnmarkID(s.ClusterID)
	return h, nil
}
