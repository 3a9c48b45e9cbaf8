package settings

import (
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/config"
)

// Difference is a setting in which a process departs from its cluster.
type Difference struct {
	Role    presence.Role `json:"role"`
	Name    string        `json:"name"`
	Setting string        `json:"setting"`
	Value   string        `json:"value"`   // the process's
	Cluster string        `json:"cluster"` // the cluster's
	Cause   Cause         `json:"cause"`

	AfterRestart string `json:"after_restart,omitempty"` // set if the cause is ByStart
}

// Cause tells why a process has another value than its cluster.
type Cause string

const (
	ByFile  Cause = "file"
	ByFlag  Cause = "flag"
	ByStart Cause = "restart" // a restart would give it another value
)

// Differences lists where the running processes depart from the record, from each other, or from
// what a restart would give them. A value that all its users share, such as the same flag on each,
// is no difference unless a command or a present file asks for another.
func Differences(r Record, running []Process) (all []Difference) {
	leftovers := Leftovers(r, running)
	for _, p := range running {
		restarted, _ := Restart(p, r)
		for _, path := range config.SharedFields() {
			if !Uses(p, path) {
				continue
			}
			d := Difference{Role: p.Role, Name: p.Name, Setting: path, Cluster: Of(r, path)}
			d.Value, d.Cause = wanted(p, restarted, r, path)
			_, recorded := r.Values[path]
			binding := recorded && !slices.Contains(leftovers, path)
			disputed := slices.ContainsFunc(running, func(o Process) bool {
				return Uses(o, path) && Effective(o, r, path) != d.Value
			})
			switch {
			case d.Cause == ByStart:
				d.AfterRestart = Effective(restarted, r, path)
				all = append(all, d)
			case d.Value != d.Cluster && (binding || disputed):
				all = append(all, d)
			}
		}
	}
	return all
}

// Leftovers lists the settings, apart from the retention, that are recorded from a file that no
// running process has any more.
func Leftovers(r Record, running []Process) (paths []string) {
	for _, path := range config.SharedFields() {
		v, recorded := r.Values[path]
		fromFile := recorded && v.From != Command && v.Value != Default(path)
		inFile := slices.ContainsFunc(running, func(p Process) bool { return p.File[path] == v.Value })
		used := slices.ContainsFunc(running, func(p Process) bool { return Uses(p, path) })
		if fromFile && !inFile && used && !IsRetention(path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// Wanted is like Effective, but returns a process's own retention even if a longer one applies. A
// cause other than ByStart has a meaning only if the value is not the cluster's.
func Wanted(p Process, r Record, path string) (string, Cause) {
	restarted, _ := Restart(p, r)
	return wanted(p, restarted, r, path)
}

func wanted(p, restarted Process, r Record, path string) (string, Cause) {
	own, isOwn := p.Own[path]
	value := Effective(p, r, path)
	switch {
	case isOwn && p.File[path] == own:
		return own, ByFile
	case isOwn:
		return own, ByFlag
	case value != Effective(restarted, r, path):
		return value, ByStart
	case p.File != nil, p.Unedited: // the file lacks the value, or conflicts with it
		return value, ByFile
	}
	return value, ByFlag
}
