// Package registry provides aliases for previously released types that node.Node exposes, so that existing programs
// still compile. The implementation is in internal/bucket/registry.
//
// Deprecated: these types are internal to Netsy, and this package is frozen.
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
