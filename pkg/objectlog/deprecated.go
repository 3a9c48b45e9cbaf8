// Package objectlog provides aliases for previously released types that compactor.Options exposes, so that existing
// programs still compile. The implementation is in internal/bucket/objectlog.
//
// Deprecated: these types are internal to Netsy, and this package is frozen.
package objectlog

import "github.com/netsy-io/netsy/internal/bucket/objectlog"

type Metrics = objectlog.Metrics
