package registry

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Kind says what cluster.json holds.
type Kind int

const (
	KindAbsent      Kind = iota // there is no cluster.json
	KindFollowed                // the backup of an etcd, also after an aborted cutover
	KindCuttingOver             // a pending cutover, or an aborted one that no follower continues
	KindHandedOver              // a finished cutover, from which no cluster has begun
	KindCluster
)

// Document is cluster.json, of any kind.
type Document struct {
	Kind    Kind
	Cutover Cutover // zero if the bucket has had neither a follower nor a cutover
	Cluster Cluster // zero unless Kind is KindCluster
}

// BelongsToEtcd reports whether etcd may continue the bucket's history, so that no cluster can.
func (d Document) BelongsToEtcd() bool { return d.Kind == KindFollowed || d.Kind == KindCuttingOver }

// Read reads cluster.json, whatever its cluster id, and even if the cluster is retired. It fails
// only if the request does, or if the document is damaged.
func Read(ctx context.Context, store objectstore.Store) (Document, error) {
	_, c, err := ReadAnyCluster(ctx, store)
	if retired, ok := errors.AsType[*RetiredError](err); ok {
		c, err = retired.Cluster, nil
	}
	return DocumentOf(c, err)
}

// DocumentOf is like Read, given the results of a stricter read, such as Registry.Cluster.
func DocumentOf(c Cluster, err error) (Document, error) {
	found, isCutover := errors.AsType[*CutoverError](err)
	switch {
	case isCutover:
		return Document{Kind: found.Cutover.kind(), Cutover: found.Cutover}, nil
	case errors.Is(err, ErrNotFound):
		return Document{Kind: KindAbsent}, nil
	case err != nil:
		return Document{}, err
	}
	return Document{Kind: KindCluster, Cutover: c.Cutover(), Cluster: c}, nil
}

// Cutover returns the cutover from which the cluster began, or the zero Cutover.
func (c *Cluster) Cutover() (found Cutover) {
	// A cluster doesn't depend on the field, so damage is ignored. Unlike json/v2, this decoder continues after it.
	_ = json.Unmarshal(c.stored.Cutover, &found)
	return found
}

// Gaps returns the ranges of revisions that the history lacked when the cluster began.
func (c *Cluster) Gaps() []Gap { return c.Cutover().Followed.Gaps }

func (c Cutover) kind() Kind {
	switch {
	case c.State == CutoverDone:
		return KindHandedOver
	case c.State == CutoverPending, c.Followed.IsZero():
		return KindCuttingOver
	}
	return KindFollowed
}
