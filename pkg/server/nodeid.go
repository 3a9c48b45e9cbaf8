package server

import (
	"context"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
)

// recallNodeID takes the node id from the data directory unless one is configured, because a recreated container keeps
// its volume but not its host name. A cloned disk therefore claims the original's id, which the check for duplicate ids
// catches.
func recallNodeID(ctx context.Context, p *config.Process) {
	if !p.NodeIDFromHost {
		return
	}
	if peeked, err := disklog.Peek(ctx, p.DataDir); err == nil && peeked.NodeID != "" { // startup reports an unusable directory later
		p.NodeID, p.NodeIDFromHost = peeked.NodeID, false
	}
}
