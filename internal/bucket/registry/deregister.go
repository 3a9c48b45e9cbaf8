package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// RememberGone is how long the document of a node that was deregistered stays at most. A node that comes
// back within that time goes on as the incarnation that it was.
const RememberGone = time.Hour

// Deregister says in the document of n, exactly the version that n was read as, that the node is
// gone. The document stays, for the start count by which an older copy of the disk is known, but
// others may have its addresses. nil: nobody is registered under this id. ErrConflict: the node
// has registered again. After ErrUnknownOutcome and objectstore.ErrUnavailable calling it again
// with the same n is right.
//
// The leading elector calls it, for a node that cluster.json names neither as Primary nor as
// voter, a node that has stopped together with that elector, and an operator for a node that moves.
// The member id stays in members.json.
func (r *Registry) Deregister(ctx context.Context, n Node) error {
	if n.version == "" {
		return fmt.Errorf("registry: deregistering %s: the registration was never read", n.NodeID)
	}
	n.Gone = true
	err := r.putNode(ctx, n, objectstore.IfMatch(n.version))
	switch {
	case errors.Is(err, ErrConflict): // it may have been the earlier one of two calls
		now, rerr := r.Node(ctx, n.NodeID)
		if errors.Is(rerr, ErrNotFound) || rerr == nil && now.Gone {
			return nil
		}
	case errors.Is(err, objectstore.ErrPermanent):
		// Permissions that were given for earlier versions allow deleting only. That is safe,
		// too: the node comes back as a new incarnation.
		return r.DeleteNode(ctx, n)
	}
	return err
}

// DeleteNode deletes the document n, exactly the version that n was read as. nil: there is none.
// ErrConflict: n is gone, but the node has registered again. With ErrUnknownOutcome the deletion
// may have happened or may still.
//
// Nothing relies on the condition: a deletion that lands late, or in a store that knows no
// conditions for it, may take the document of a node that has come back. While it runs it
// registers again (KeepNode); when it starts it becomes a new incarnation (RegisterNode).
func (r *Registry) DeleteNode(ctx context.Context, n Node) error {
	if n.version == "" {
		return fmt.Errorf("registry: deleting %s: the registration was never read", NodeKey(n.NodeID))
	}
	key := NodeKey(n.NodeID)
	err := r.store.Delete(ctx, key, objectstore.IfMatch(n.version))
	switch {
	case err == nil:
		return nil
	case errors.Is(err, objectstore.ErrPreconditionFailed), errors.Is(err, objectstore.ErrUnknownOutcome):
		return r.resolveDelete(ctx, key, n.version, err)
	default:
		return fmt.Errorf("registry: deleting %s: %w", key, err)
	}
}

// resolveDelete looks what is there after a lost reply, and after a refusal, which
// may be the echo of our own success. Only the version is looked at: what can't be
// understood is another registration all the same.
func (r *Registry) resolveDelete(ctx context.Context, key string, deleted objectstore.Version, cause error) error {
	now, err := r.store.Stat(ctx, key)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		return nil
	case err != nil:
		return fmt.Errorf("%w: deleting %s: %w; looking at it: %w", ErrUnknownOutcome, key, cause, err)
	case now.Version != deleted:
		return fmt.Errorf("%w: deleting %s: %w", ErrConflict, key, cause)
	default:
		return fmt.Errorf("%w: deleting %s: %w", ErrUnknownOutcome, key, cause)
	}
}
