package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func forgetCommand() *command.Spec {
	return &command.Spec{
		Name:      "forget",
		Usage:     "deregister a stopped node so that it can change addresses",
		ArgsUsage: "NODE_ID",
		Description: `Stop the node, run this command, and start the node at its new addresses. Use its current data directory
or an empty one, never an older copy. The node remains a voter. You don't need this command for a node
that is permanently gone.

  netsyctl cluster forget --bucket s3://prod/netsy node-3`,
		Shared: command.Cluster | command.Nodes | command.Output,
		Run:    command.InBucket(runForget),
	}
}

func runForget(c *command.Call, b *command.Bucket) (command.Result, error) {
	id := c.Arg()
	ask, err := c.Asker(b.ClusterID)
	if err != nil {
		return nil, err
	}
	n, err := forget(c.Context, b, id, ask)
	if err != nil {
		return nil, err
	}
	return command.WithTable(forgotten{n.NodeID, n.Incarnation}, func(w io.Writer) { table.Row(w, "forgotten", n.Ref().String()) }), nil
}

type forgotten struct {
	NodeID      string `json:"node_id"`
	Incarnation string `json:"incarnation"`
}

// forget deregisters a node that doesn't respond. The node's document stays in the bucket, where nodes of earlier
// versions still treat it as a live registration. Calling forget a second time deletes the document.
func forget(ctx context.Context, b *command.Bucket, id string, ask clusterview.Ask) (registry.Node, error) {
	n, err := b.Registry.Node(ctx, id)
	if errors.Is(err, registry.ErrNotFound) {
		return n, advice.Errorf("%w: %q isn't registered (see %s)",
			err, id, advice.Netsyctl("cluster", "show"))
	}
	if err != nil {
		return n, err
	}
	asking, cancel := context.WithTimeout(ctx, clusterview.AskTimeout)
	defer cancel()
	if _, err := ask(asking, n); err == nil {
		return n, fmt.Errorf("%s answers at %s: stop it first", n.Ref(), n.PeerURLs[0])
	} else if errors.Is(err, clusterview.ErrCertificateRejected) {
		return n, fmt.Errorf("%s at %s: %w; is this the right bucket? If so, stop the node first", n.Ref(), n.PeerURLs[0], clusterview.ErrCertificateRejected)
	}
	if n.Gone {
		err = b.Registry.DeleteNode(ctx, n)
	} else {
		err = b.Registry.Deregister(ctx, n)
	}
	switch {
	case errors.Is(err, registry.ErrConflict):
		return n, fmt.Errorf("%w: %q has registered again in the meantime, so it is still running", err, id)
	case errors.Is(err, registry.ErrUnknownOutcome):
		return n, fmt.Errorf("%w: run the command again", err)
	}
	return n, err
}
