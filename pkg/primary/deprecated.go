// Package primary keeps the released names of the types that node.Node reaches, so that programs that name
// them still compile. The code is in internal/cluster/primary.
//
// Deprecated: these types are Netsy's insides, and nothing will be added here.
package primary

import "github.com/netsy-io/netsy/internal/cluster/primary"

type (
	ReadLease = primary.ReadLease
	Reign     = primary.Term
	Unflushed = primary.Unflushed
)
