// Package mvcc keeps the released names of the types that node.Node reaches, so that programs that name
// them still compile. The code is in internal/kv/mvcc.
//
// Deprecated: these types are Netsy's insides, and nothing will be added here.
package mvcc

import "github.com/netsy-io/netsy/internal/kv/mvcc"

type Snapshot = mvcc.Snapshot
