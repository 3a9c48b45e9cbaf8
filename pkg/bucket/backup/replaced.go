package backup

import (
	"context"
	"encoding/json/v2"
	"errors"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// noteReplaced records in the copy that a restore has retired the source. The copy outlives the source, and an operator
// who has lost the successor would otherwise take it for that cluster's backup.
func (c *Copier) noteReplaced(ctx context.Context, source *registry.Cluster) error {
	by := source.ReplacedBy()
	if by.IsZero() {
		return nil
	}
	_, err := c.createObject(ctx, bucket.CopyReplacedKey, document(by))
	return err
}

// lastNoteTimeout is less than the wait for read leases, which delays the restored cluster anyway.
const lastNoteTimeout = 5 * time.Second

// leaveLastNote is for a copier that has been stopped. A process exits as soon as its cluster is retired, so its copier
// has no further pass in which to notice that.
func (c *Copier) leaveLastNote(stopped context.Context) error {
	retired, ok := errors.AsType[*registry.RetiredError](context.Cause(stopped))
	if !ok || retired.Cluster.ReplacedBy().IsZero() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(stopped), lastNoteTimeout)
	defer cancel()
	_, err := c.begin(ctx)
	return err
}

// ReplacedBy returns the restore that has replaced the cluster of a copy. It is zero if no copier has seen one. A damaged
// note counts as none, because it must not stop a recovery.
func ReplacedBy(ctx context.Context, st objectstore.Store) (by registry.Move, _ error) {
	body, err := readDocument(ctx, st, bucket.CopyReplacedKey)
	switch {
	case objectstore.Retryable(err):
		return by, err
	case err != nil || json.Unmarshal(body, &by) != nil:
		return registry.Move{}, nil
	}
	return by, nil
}
