package traffic

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/kube"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// maxGroups is the maximum number of key groups reported.
const maxGroups = 8

// Keys are the live keys at one revision.
type Keys interface {
	// Sizes yields each key in order, with the combined size of the key and its value.
	Sizes() iter.Seq2[string, int64]
	Has(key string) bool
}

// customResources is the label of all kinds that Kubernetes doesn't define itself.
const customResources = "custom resources"

// largest returns the largest groups of keys, and the total of all other keys. Keys are grouped by Kubernetes kind, or
// else by their first path segment. That segment may name a tenant or an application, so such groups are unnamed.
func largest(keys Keys) (groups []*pb.KeyGroup, rest *pb.KeyGroup) {
	rest = &pb.KeyGroup{}
	offer := func(g *pb.KeyGroup) {
		groups = append(groups, g)
		slices.SortStableFunc(groups, func(a, b *pb.KeyGroup) int {
			return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Kind, b.Kind))
		})
		if len(groups) > maxGroups {
			rest.Keys += groups[maxGroups].Keys
			rest.Bytes += groups[maxGroups].Bytes
			groups = groups[:maxGroups]
		}
	}
	var (
		kinds   = publicKinds{keys: keys}
		byKind  = map[string]*pb.KeyGroup{}
		segment string       // the current first path segment; the keys are sorted, so each segment's keys are adjacent
		open    *pb.KeyGroup // the group for the current segment
	)
	for key, bytes := range keys.Sizes() {
		g := rest
		if kind := kinds.of(key); kind != "" {
			if byKind[kind] == nil {
				byKind[kind] = &pb.KeyGroup{Kind: kind}
			}
			g = byKind[kind]
		} else if first := (grouping{depth: 1}).cut(key); strings.HasSuffix(first, "/") {
			if first != segment {
				if open != nil {
					offer(open)
				}
				segment, open = first, &pb.KeyGroup{}
			}
			g = open
		}
		g.Keys++
		g.Bytes += bytes
	}
	if open != nil {
		offer(open)
	}
	for _, g := range byKind {
		offer(g)
	}
	return groups, rest
}

// publicKinds maps keys to kind names that are safe to show without authentication.
type publicKinds struct {
	keys   Keys
	parser kube.Parser

	last     kube.Key // the most recently parsed key, without its namespace and name
	lastKind string
}

// of returns the kind of key, or "" if it isn't a Kubernetes key. A custom resource's name could identify a tenant or
// an application, so all that have a definition count as one kind.
func (p *publicKinds) of(key string) string {
	k, ok := p.parser.Parse(key)
	if !ok || !p.parser.Knows(k.Prefix) {
		return ""
	}
	k.Namespace, k.Name = "", ""
	if k == p.last {
		return p.lastKind
	}
	p.last, p.lastKind = k, ""
	switch {
	case k.BuiltIn():
		p.lastKind = k.Resource
	case p.keys.Has(k.DefinitionKey()):
		p.lastKind = customResources
	}
	return p.lastKind
}
