// Package snapshot keeps the released names of the types that compactor.Options reaches, so that programs that name
// them still compile. The code is in internal/bucket/snapshot.
//
// Deprecated: these types are Netsy's insides, and nothing will be added here.
package snapshot

import "github.com/netsy-io/netsy/internal/bucket/snapshot"

type Metrics = snapshot.Metrics
