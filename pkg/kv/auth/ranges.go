package auth

import (
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
)

// A grantee is a user or a role, with one way of using keys.
type grantee struct {
	name   string
	isRole bool
	how    authpb.Permission_Type
}

// permitted returns the keys that a user may use in one way, as sorted ranges that don't touch each other. All writes
// wait while the ranges of a transaction are checked, so they are merged only once. The users of a role share its keys.
func (s *State) permitted(user *authpb.User, how authpb.Permission_Type) []Range {
	if len(user.Roles) == 1 {
		return s.granted(user.Roles[0], how)
	}
	return s.mergedOnce(grantee{name: string(user.Name), how: how}, func() (all []Range) {
		for _, role := range user.Roles {
			all = append(all, s.granted(role, how)...)
		}
		return all
	})
}

// granted is like permitted, for a role.
func (s *State) granted(role string, how authpb.Permission_Type) []Range {
	return s.mergedOnce(grantee{name: role, isRole: true, how: how}, func() (all []Range) {
		if r := s.roles[role]; r != nil {
			for _, p := range r.KeyPermission {
				if p.PermType == how || p.PermType == authpb.Permission_READWRITE {
					all = append(all, rangeOf(p))
				}
			}
		}
		return all
	})
}

func (s *State) mergedOnce(of grantee, ranges func() []Range) []Range {
	known, ok := s.merged.Load(of)
	if !ok {
		known, _ = s.merged.LoadOrStore(of, merge(ranges()))
	}
	return known.([]Range)
}

// merge sorts the ranges, and joins those that touch. It overwrites its argument.
func merge(all []Range) []Range {
	slices.SortFunc(all, func(a, b Range) int { return strings.Compare(a.Key, b.Key) })
	merged := all[:0]
	for _, r := range all {
		last := len(merged) - 1
		switch {
		case r.End != "" && r.End <= r.Key: // an older etcd accepted empty ranges, and an import keeps them
		case last < 0 || (merged[last].End != "" && merged[last].End < r.Key):
			merged = append(merged, r)
		case merged[last].End != "" && (r.End == "" || r.End > merged[last].End):
			merged[last].End = r.End
		}
	}
	return merged
}

func rangeOf(p *authpb.Permission) Range {
	switch {
	case isOpen(p.RangeEnd):
		return Range{Key: string(p.Key)}
	case len(p.RangeEnd) == 0: // a single key
		return Range{string(p.Key), string(p.Key) + "\x00"}
	}
	return Range{string(p.Key), string(p.RangeEnd)}
}
