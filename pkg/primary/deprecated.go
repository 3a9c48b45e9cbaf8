// Package primary provides aliases for previously released types that node.Node exposes, so that existing programs
// still compile. The implementation is in internal/cluster/primary.
//
// Deprecated: these types are internal to Netsy, and this package is frozen.
package primary

import "github.com/netsy-io/netsy/internal/cluster/primary"

type (
	ReadLease = primary.ReadLease
	Reign     = primary.Term
	Unflushed = primary.Unflushed
)
