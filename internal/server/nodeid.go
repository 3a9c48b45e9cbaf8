package server

import (
	"context"

	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/config"
)

// recallNodeID gives a node without a configured id the one in its data directory, because a recreated container keeps
// its volume but not its host name. A cloned disk thus claims its original's id, and meets the checks for duplicate ids.
func recallNodeID(ctx context.Context, p *config.Process) {
	if !p.NodeIDFromHost {
		return
	}
	if peeked, err := mvcc.Peek(ctx, p.DataDir); err == nil && peeked.NodeID != "" { // the start reports an unusable directory
		p.NodeID, p.NodeIDFromHost = peeked.NodeID, false
	}
}
