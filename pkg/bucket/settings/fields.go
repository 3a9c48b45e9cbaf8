package settings

import (
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/config"
)

// defaults must not be changed.
var defaults = config.BucketDefaults()

// Default returns the value of a setting that nothing sets.
func Default(path string) string { return defaults.Get(path) }

// Of returns the cluster's value of a setting.
func Of(r Record, path string) string {
	if v, ok := r.Values[path]; ok {
		return v.Value
	}
	return Default(path)
}

// Live reports whether running processes follow a change of the setting.
func Live(path string) bool { return config.TraitsOf(path).Live }

// IsRetention reports whether a setting keeps history in the bucket.
func IsRetention(path string) bool { return config.TraitsOf(path).Retention != nil }

// Shortens reports whether changing a setting between two values lets the compactor delete more.
// It is false if either value is invalid.
func Shortens(path, from, to string) bool {
	measure := config.TraitsOf(path).Retention
	var a, b config.Cluster
	return measure != nil && a.Set(path, from) == nil && b.Set(path, to) == nil && measure(&b) < measure(&a)
}

// Uses reports whether a setting matters to a process.
func Uses(p Process, path string) bool {
	users := config.TraitsOf(path).UsedBy
	uses := func(role presence.Role, as config.Roles) bool { return p.Has(role) && users&as != 0 }
	return uses(presence.Node, config.Nodes) || uses(presence.Elector, config.Electors) || uses(presence.Compactor, config.Compactors)
}
