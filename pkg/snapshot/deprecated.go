// Package snapshot provides aliases for previously released types that compactor.Options exposes, so that existing
// programs still compile. The implementation is in internal/bucket/snapshot.
//
// Deprecated: these types are internal to Netsy, and this package is frozen.
package snapshot

import "github.com/netsy-io/netsy/internal/bucket/snapshot"

type Metrics = snapshot.Metrics
