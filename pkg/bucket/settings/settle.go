package settings

import (
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/config"
)

// Settle returns the record after the cluster files of the running processes have been taken into
// account. founding is true if the caller started before the cluster existed.
func Settle(r Record, running []Process, founding bool) Record {
	for _, path := range config.SharedFields() {
		v := settle(r, running, founding, path)
		v.Shared = shared(running, path, r.Values[path], v)
		r.Put(path, v)
	}
	return r
}

// shared reports whether the files of both nodes and electors have had v, which replaces old.
func shared(running []Process, path string, old, v Value) bool {
	if v.Value == "" || v.From == Command || Live(path) { // electors use no live setting
		return false
	}
	had := func(role presence.Role) bool {
		earlier := old.Value == v.Value && (old.Shared || old.From == role)
		return earlier || slices.ContainsFunc(running, func(p Process) bool {
			return p.Role == role && p.File[path] == v.Value
		})
	}
	return had(presence.Node) && had(presence.Elector)
}

// settle returns the value to record for one setting, or zero for none.
func settle(r Record, running []Process, founding bool, path string) Value {
	old, recorded := r.Values[path]
	if old.From == Command {
		return old
	}
	// given is the value in the files, or the longest retention among them.
	given, unanimous := Value{}, true
	for _, p := range running {
		v, ok := p.File[path]
		if !ok {
			continue
		}
		unanimous = unanimous && (given.Value == "" || given.Value == v)
		if given.Value == "" || Shortens(path, v, given.Value) || (v == given.Value && p.Role == presence.Node) {
			given = Value{Value: v, From: p.Role}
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
	if Shortens(path, now, next) && !(haveFiles(running, presence.Node) && (!recorded || haveFiles(running, old.From))) {
		return old
	}
	for _, role := range []presence.Role{presence.Node, old.From} {
		differs := func(p Process) bool { return p.Role == role && p.File[path] != given.Value }
		switch {
		case !haveFiles(running, role) || slices.ContainsFunc(running, differs):
		case given.Value != "":
			return Value{Value: given.Value, From: role}
		case role == old.From:
			return Value{}
		}
	}
	return old
}

// haveFiles reports whether some process has the role, and each of them has a cluster file.
func haveFiles(running []Process, role presence.Role) (all bool) {
	for _, p := range running {
		if p.Role == role {
			if all = p.File != nil; !all {
				return false
			}
		}
	}
	return all
}
