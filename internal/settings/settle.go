package settings

import (
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/policy"
	"github.com/netsy-io/netsy/pkg/config"
)

// Settle returns the record after the cluster files of the running processes have been taken into
// account. founding is true if the caller started before the cluster existed.
func Settle(r policy.Record, running []policy.Process, founding bool) policy.Record {
	for _, path := range config.SharedFields() {
		r.Put(path, settle(r, running, founding, path))
	}
	return r
}

// settle returns the value to record for one setting, or zero for none.
func settle(r policy.Record, running []policy.Process, founding bool, path string) policy.Value {
	old, recorded := r.Values[path]
	if old.From == policy.Command {
		return old
	}
	// given is the value in the files, or the longest retention among them.
	given, unanimous := policy.Value{}, true
	for _, p := range running {
		v, ok := p.File[path]
		if !ok {
			continue
		}
		unanimous = unanimous && (given.Value == "" || given.Value == v)
		if given.Value == "" || Shortens(path, v, given.Value) || v == given.Value && p.Role == policy.Node {
			given = policy.Value{Value: v, From: p.Role}
		}
	}
	now := Of(r, path)
	switch {
	case Shortens(path, given.Value, now): // one file is enough to keep more
		return given
	case !unanimous:
		return old
	case !recorded && (founding || !r.Complete):
		return given
	case !r.Complete:
		return old
	}

	// From here on, all processes of a role must agree: the nodes, or the role that gave the old value.
	next := given.Value
	if next == "" {
		next = Default(path)
	}
	if Shortens(path, now, next) && !(haveFiles(running, policy.Node) && (!recorded || haveFiles(running, old.From))) {
		return old
	}
	for _, role := range []policy.Role{policy.Node, old.From} {
		differs := func(p policy.Process) bool { return p.Role == role && p.File[path] != given.Value }
		switch {
		case !haveFiles(running, role) || slices.ContainsFunc(running, differs):
		case given.Value != "":
			return policy.Value{Value: given.Value, From: role}
		case role == old.From:
			return policy.Value{}
		}
	}
	return old
}

// haveFiles reports whether some process has the role, and each of them has a cluster file.
func haveFiles(running []policy.Process, role policy.Role) (all bool) {
	for _, p := range running {
		if p.Role == role {
			if all = p.File != nil; !all {
				return false
			}
		}
	}
	return all
}
