package settings

import (
	"maps"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/config"
)

// Start returns the settings in the report of a process that starts in a cluster with record r, and
// the conflicts because of which it can't take some recorded values.
func Start(p *config.Process, role presence.Role, r Record) (Process, []config.Conflict) {
	self := Process{Role: role, File: p.FileSettings, Unedited: p.UneditedFile, Own: map[string]string{}}
	for _, path := range config.SharedFields() {
		_, inFile := p.FileSettings[path]
		own := p.Cluster.Get(path)
		if inFile || own != Default(path) || slices.Contains(p.Overrides, path) {
			self.Own[path] = own
		}
	}
	return Restart(self, r)
}

// Restart is like Start, for a process whose file and flags are those in its report.
func Restart(p Process, r Record) (_ Process, conflicts []config.Conflict) {
	p.Taken = map[string]string{}
	for path, v := range r.Values {
		_, isOwn := p.Own[path]
		valid := new(config.Cluster).Set(path, v.Value) == nil
		if valid && !isOwn && !Live(path) && inherits(p, path, v) {
			p.Taken[path] = v.Value
		}
	}
	for taken := -1; taken != len(p.Taken); { // giving up a value may cause another conflict
		taken = len(p.Taken)
		for _, c := range Follow(defaults, p, r).Conflicts() {
			before := len(p.Taken)
			maps.DeleteFunc(p.Taken, func(path, _ string) bool { return slices.Contains(c.Fields, path) })
			if len(p.Taken) < before {
				conflicts = append(conflicts, c)
			}
		}
	}
	return p, conflicts
}

// inherits reports whether a process takes a recorded value for a setting that it doesn't set itself.
func inherits(p Process, path string, v Value) bool {
	switch {
	case v.From == Command, IsRetention(path):
		return true
	case p.File != nil: // if its own role's files gave the value, the operator has removed it
		return v.From != p.Role && !v.Shared
	case p.Unedited: // a new machine and a reverted file look the same
		return !config.TraitsOf(path).RisksWrites
	}
	return true
}

// Follow returns the settings that a process uses while the record is r. own holds the process's
// own settings, and is not changed.
func Follow(own *config.Cluster, p Process, r Record) *config.Cluster {
	c := *own
	for _, path := range config.SharedFields() {
		if v := Effective(p, r, path); v != c.Get(path) {
			_ = c.Set(path, v) // a later version may have recorded a value that this one refuses
		}
	}
	return &c
}

// Effective returns the value of a setting that a process uses while the record is r. That is its
// own, or else the one that it inherits. For the retention it is the longer of the two.
func Effective(p Process, r Record, path string) string {
	own, isOwn := p.Own[path]
	v, recorded := r.Values[path]
	switch cluster := Of(r, path); {
	case isOwn && (recorded || (r.Complete && p.File != nil)) && Shortens(path, cluster, own):
		return cluster
	case isOwn:
		return own
	case Live(path) && inherits(p, path, v):
		return cluster
	}
	if taken, ok := p.Taken[path]; ok {
		return taken
	}
	return Default(path)
}

// KnowsRetention reports whether a process may delete history. It may not while the retention could
// be in the file of a node that doesn't report, or while it can't read the recorded retention.
func KnowsRetention(p Process, r Record) bool {
	for _, path := range config.SharedFields() {
		if IsRetention(path) && new(config.Cluster).Set(path, Of(r, path)) != nil {
			return false
		}
	}
	_, recorded := r.Values["snapshot.restore_window"]
	return r.Complete || recorded || p.File != nil
}
