package settings

import (
	"maps"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/pkg/config"
)

// Start returns the settings in the report of a process that starts in a cluster with record r, and
// the conflicts because of which it can't take some recorded values.
func Start(p *config.Process, r policy.Record) (self policy.Process, conflicts []config.Conflict) {
	self = policy.Process{File: p.FileSettings, Own: map[string]string{}, Taken: map[string]string{}}
	for _, path := range config.SharedFields() {
		_, inFile := p.FileSettings[path]
		v, recorded := r.Values[path]
		if own := p.Cluster.Get(path); inFile || own != Default(path) || slices.Contains(p.Overrides, path) {
			self.Own[path] = own
		} else if recorded && !Live(path) && new(config.Cluster).Set(path, v.Value) == nil {
			self.Taken[path] = v.Value
		}
	}
	for taken := -1; taken != len(self.Taken); { // giving up a value may cause another conflict
		taken = len(self.Taken)
		for _, c := range Follow(p.Cluster, self, r).Conflicts() {
			before := len(self.Taken)
			maps.DeleteFunc(self.Taken, func(path, _ string) bool { return slices.Contains(c.Fields, path) })
			if len(self.Taken) < before {
				conflicts = append(conflicts, c)
			}
		}
	}
	return self, conflicts
}

// Follow returns the settings that a process uses while the record is r. own holds the process's
// own settings, and is not changed.
func Follow(own *config.Cluster, p policy.Process, r policy.Record) *config.Cluster {
	c := *own
	for _, path := range config.SharedFields() {
		if v := Effective(p, r, path); v != c.Get(path) {
			_ = c.Set(path, v) // a later version may have recorded a value that this one refuses
		}
	}
	return &c
}

// Effective returns the value of a setting that a process uses while the record is r. That is its
// own, or else the cluster's. For the retention it is the longer of the two.
func Effective(p policy.Process, r policy.Record, path string) string {
	own, isOwn := p.Own[path]
	_, recorded := r.Values[path]
	switch cluster := Of(r, path); {
	case isOwn && (recorded || r.Complete && p.File != nil) && Shortens(path, cluster, own):
		return cluster
	case isOwn:
		return own
	case Live(path):
		return cluster
	}
	if taken, ok := p.Taken[path]; ok {
		return taken
	}
	return Default(path)
}

// KnowsRetention reports whether a process may delete history. It may not while the retention could
// be in the file of a node that doesn't report, or while it can't read the recorded retention.
func KnowsRetention(p policy.Process, r policy.Record) bool {
	for path := range retentions {
		if new(config.Cluster).Set(path, Of(r, path)) != nil {
			return false
		}
	}
	_, recorded := r.Values["snapshot.restore_window"]
	return r.Complete || recorded || p.File != nil
}
