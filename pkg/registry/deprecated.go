// Package registry keeps the released names of the types that node.Node reaches, so that programs that name
// them still compile. The code is in internal/bucket/registry.
//
// Deprecated: these types are Netsy's insides, and nothing will be added here.
package registry

import "github.com/netsy-io/netsy/internal/bucket/registry"

type (
	Mode    = registry.Mode
	NodeRef = registry.NodeRef
)

const (
	ModeLocal         = registry.ModeLocal
	ModeObjectStorage = registry.ModeObjectStorage
	ModeQuorum        = registry.ModeQuorum
)
