package primary

import "github.com/netsy-io/netsy/internal/bucket/registry"

// Standing is the released name of Status.
//
// Deprecated: use Status.
func (t *Term) Standing() (mode registry.Mode, voters []registry.NodeRef, lease bool) {
	return t.Status()
}

// Eager is the released name of FlushesImmediately.
//
// Deprecated: use FlushesImmediately.
func (t *Term) Eager() bool { return t.FlushesImmediately() }
