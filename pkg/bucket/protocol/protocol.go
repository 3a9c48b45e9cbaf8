// Package protocol numbers what the processes of each release can do. A node registers its version in
// nodes/{id}.json, and an elector or a compactor in its lock.
//
// A change that the last release would ignore or misread needs a new version, and must stay unused while a node of a
// lower one is registered.
package protocol

// Version is 0 for releases up to 0.5.0, which register none, and 4 for those up to 0.10.0. Several releases may have
// the same version.
type Version int

const (
	// V5 is the version of 0.11.0. It accepts the tokens whose hash is recorded, and treats a client certificate as its user.
	V5 Version = 5
	// V6 is the version since 0.12.0. It knocks on a quiet lock. After a restore, it waits in the new bucket and sets its old data aside.
	V6 Version = 6

	// Oldest is the lowest version that can run in one cluster with this release.
	Oldest = V5
	// Current is the version of this release.
	Current = V6
)

// TooOld reports whether a process of version v can't run in one cluster with this release.
func (v Version) TooOld() bool { return v < Oldest }
