// Package protocol says what the processes of each version can do. A node registers its version in
// nodes/{id}.json, and an elector or a compactor in its lock. A feature that older processes would
// ignore or misread is used only while the cluster's lowest version has it.
//
// To add such a feature, add it to the table's last row. If that row is released, add a row.
package protocol

import "slices"

// Version numbers the rows of the table. Several releases may have the same version.
type Version int

// The versions. Processes before V4 register no number. Their nodes register flags, from which
// package registry derives it, and their locks count as V1.
const (
	V1 Version = iota + 1 // 0.1.0
	V2                    // 0.2.0 to 0.4.0
	V3                    // 0.5.0
	V4                    // up to 0.10.0
	V5

	Current = V5
)

// Feature is something that only some versions can do.
type Feature string

const (
	Leases             Feature = "store leases"
	Users              Feature = "store users and roles"
	Reservations       Feature = "skip the reserved revisions after an accepted loss"
	DeferredSeals      Feature = "keep the writes of a Primary whose seal is deferred"
	CopyBeforeElection Feature = "copy records before an election"
	RecordedSettings   Feature = "report its settings, and follow the recorded ones"
	HashedTokens       Feature = "accept the tokens whose hash is recorded"
	ClientsAreUsers    Feature = "treat a client certificate as its user"
)

// added lists what each version can do in addition to the one before it.
var added = map[Version][]Feature{
	V2: {Leases, Users},
	V3: {Reservations, DeferredSeals},
	V4: {RecordedSettings, CopyBeforeElection},
	V5: {HashedTokens, ClientsAreUsers},
}

// Can reports whether processes of version v have the feature. Versions later than Current have
// all features.
func (v Version) Can(f Feature) bool {
	for since, features := range added {
		if slices.Contains(features, f) {
			return v >= since
		}
	}
	return false
}
