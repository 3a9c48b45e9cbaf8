// Package mvcc provides aliases for previously released types that node.Node exposes, so that existing programs still
// compile. The implementation is in internal/kv/mvcc.
//
// Deprecated: these types are internal to Netsy, and this package is frozen.
package mvcc

import "github.com/netsy-io/netsy/internal/kv/mvcc"

type Snapshot = mvcc.Snapshot
