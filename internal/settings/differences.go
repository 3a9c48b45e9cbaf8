package settings

import (
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/pkg/config"
)

// Difference is a setting in which a process departs from its cluster.
type Difference struct {
	Role    policy.Role `json:"role"`
	Name    string      `json:"name"`
	Setting string      `json:"setting"`
	Value   string      `json:"value"`   // the process's
	Cluster string      `json:"cluster"` // the cluster's
	Cause   Cause       `json:"cause"`
}

// Cause tells why a process has another value than its cluster.
type Cause string

const (
	ByFile  Cause = "file"
	ByFlag  Cause = "flag"
	ByStart Cause = "restart" // the value has changed since the process started
)

// Differences lists where the running processes depart from the record, or from each other. An
// unrecorded value that all its users share, such as the same flag on each, is no difference.
func Differences(r policy.Record, running []policy.Process) (all []Difference) {
	for _, path := range config.SharedFields() {
		users := slices.DeleteFunc(slices.Clone(running), func(p policy.Process) bool { return !Uses(p, path) })
		_, recorded := r.Values[path]
		for _, p := range users {
			d := Difference{Role: p.Role, Name: p.Name, Setting: path, Cluster: Of(r, path)}
			d.Value, d.Cause = Wanted(p, r, path)
			other := func(o policy.Process) bool { return Effective(o, r, path) != d.Value }
			if d.Value != d.Cluster && (recorded || slices.ContainsFunc(users, other)) {
				all = append(all, d)
			}
		}
	}
	return all
}

// Wanted is like Effective, but returns a process's own retention even if a longer one applies. The
// cause has a meaning only if the value is not the cluster's.
func Wanted(p policy.Process, r policy.Record, path string) (string, Cause) {
	switch own, ok := p.Own[path]; {
	case !ok:
		return Effective(p, r, path), ByStart
	case p.File[path] == own:
		return own, ByFile
	default:
		return own, ByFlag
	}
}
