package server

import (
	"net"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/server/sdnotify"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/node"
)

// Options describe one server. Settings and Logger are required.
type Options struct {
	Settings *config.Process
	Logger   hclog.Logger
	Manager  *sdnotify.Notifier // nil: there is no service manager

	Sockets Sockets
	Adjust  Adjust

	// MustJoin keeps a new node from beginning a cluster.
	MustJoin bool

	// Started, if set, is called with the server's node and elector just before they run. Either may be nil.
	Started func(*node.Node, *elector.Elector)
}

// Sockets are a node's ports that are already open.
type Sockets struct{ Client net.Listener }

// Adjust has the last word on the options of the server's parts, for values that Settings can't express.
// Each function may be nil.
type Adjust struct {
	Node func(*node.Options)
}

func adjusted[T any](options T, adjust func(*T)) T {
	if adjust != nil {
		adjust(&options)
	}
	return options
}
