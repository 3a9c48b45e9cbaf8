package primary

import "github.com/netsy-io/netsy/internal/bucket/registry"

// Standing is the name that Status had in earlier releases.
//
// Deprecated: use Status.
func (t *Term) Standing() (mode registry.Mode, voters []registry.NodeRef, lease bool) {
	return t.Status()
}

// Eager is the name that FlushesImmediately had in earlier releases.
//
// Deprecated: use FlushesImmediately.
func (t *Term) Eager() bool { return t.FlushesImmediately() }
