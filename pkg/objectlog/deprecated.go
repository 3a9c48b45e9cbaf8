// Package objectlog keeps the released names of the types that compactor.Options reaches, so that programs that name
// them still compile. The code is in internal/bucket/objectlog.
//
// Deprecated: these types are Netsy's insides, and nothing will be added here.
package objectlog

import "github.com/netsy-io/netsy/internal/bucket/objectlog"

type Metrics = objectlog.Metrics
