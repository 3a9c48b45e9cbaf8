package undo

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kube"
)

// Unreadable lists values of a plan that kube-apiserver may no longer be able to read, for one cause.
// A single such value fails every list that includes it.
type Unreadable struct {
	Keys    []string `json:"keys"`
	Warning string   `json:"warning"`
	// Unchecked means that nothing suggests a problem, but no live value rules one out.
	Unchecked bool `json:"unchecked,omitempty"`

	steps []*Step
}

// Created returns the keys that Apply has created.
func (u Unreadable) Created() (keys []string) {
	for _, s := range u.steps {
		if s.written && s.Action == Create {
			keys = append(keys, s.Key)
		}
	}
	return keys
}

// checkReadable puts its warnings before the others, so that no limit on their number hides them.
func (p *Plan) checkReadable(ctx context.Context) error {
	for prefix, steps := range groups(p.puts(), resourcePrefix) {
		if err := p.checkCiphers(ctx, prefix, steps); err != nil {
			return err
		}
		if err := p.checkVersions(ctx, steps); err != nil {
			return err
		}
	}
	for i, u := range p.Unreadable {
		p.Warnings = slices.Insert(p.Warnings, i, u.Warning)
	}
	return nil
}

// resourcePrefix returns the prefix of all keys of a step's resource.
func resourcePrefix(s *Step) string {
	prefix := strings.TrimSuffix(s.Key, s.kube.Name)
	if s.Namespace == "" {
		return prefix
	}
	return strings.TrimSuffix(prefix, s.Namespace+"/")
}

// checkCiphers looks for a live value with each cipher that the steps of one resource need. The
// encryption configuration is not in the store, and can differ between resources.
func (p *Plan) checkCiphers(ctx context.Context, prefix string, steps []*Step) error {
	unproven, anyLive := map[kube.Cipher]bool{}, false
	for _, s := range steps {
		unproven[s.cipher] = true
	}
	err := p.cluster.search(ctx, prefix, func(kv *mvccpb.KeyValue) bool {
		if !p.restored[string(kv.Key)] {
			delete(unproven, kube.CipherOf(kv.Value))
			anyLive = true
		}
		return len(unproven) > 0
	})
	if err != nil {
		return err
	}
	for cipher, steps := range groups(steps, func(s *Step) kube.Cipher { return s.cipher }) {
		switch {
		case !unproven[cipher]:
		case cipher != kube.Cipher{} && !anyLive:
			p.unchecked(steps, cipher)
		case cipher != kube.Cipher{}:
			cause := fmt.Sprintf("it needs the key %q of the provider %q, which no live value of its kind uses",
				cipher.Key, cipher.Provider)
			p.unreadable(steps, cause, "the encryption configuration has that key")
		case anyLive:
			p.unreadable(steps, "it is not encrypted, unlike every live value of its kind",
				"the encryption configuration has the provider identity")
		}
	}
	return nil
}

// checkVersions compares the steps of one custom resource with the definition that they will have.
func (p *Plan) checkVersions(ctx context.Context, steps []*Step) error {
	key := definitionKey(steps[0].kube)
	if key == "" {
		return nil
	}
	definition, err := p.valueAfterwards(ctx, key)
	defined := kube.DefinedVersions(definition)
	if err != nil || len(defined) == 0 {
		return err
	}
	for apiVersion, steps := range groups(steps, func(s *Step) string { return s.apiVersion }) {
		if version := path.Base(apiVersion); apiVersion != "" && !slices.Contains(defined, version) {
			cause := fmt.Sprintf("it is stored in version %q, which its CustomResourceDefinition doesn't list", version)
			p.unreadable(steps, cause, "the definition has that version, and can convert it")
		}
	}
	return nil
}

// valueAfterwards returns the value that the plan writes to a key, or else the present one.
func (p *Plan) valueAfterwards(ctx context.Context, key string) ([]byte, error) {
	if i := slices.IndexFunc(p.Steps, func(s *Step) bool { return s.Key == key && s.Action != Delete }); i >= 0 {
		r, err := p.state.record(p.Steps[i].value)
		return r.Value, err
	}
	kv, err := p.cluster.get(ctx, key)
	return cmp.Or(kv, &mvccpb.KeyValue{}).Value, err
}

func (p *Plan) unreadable(steps []*Step, cause, remedy string) {
	u := unreadableOf(steps)
	u.Warning = fmt.Sprintf("kube-apiserver may be unable to read %q%s: %s. Listing the cluster's %s then fails, "+
		"and kubectl can't delete the object. Make sure that %s", u.Keys[0], likeOthers(steps), cause, steps[0].Kind, remedy)
	p.Unreadable = append(p.Unreadable, u)
}

// unchecked warns about encrypted values that are the only ones of their kind.
func (p *Plan) unchecked(steps []*Step, cipher kube.Cipher) {
	u := unreadableOf(steps)
	u.Unchecked = true
	u.Warning = fmt.Sprintf("%q%s needs the key %q of the provider %q, and the cluster has no other %s to compare with. "+
		"If you have removed that key from the encryption configuration, put it back first",
		u.Keys[0], likeOthers(steps), cipher.Key, cipher.Provider, steps[0].Kind)
	p.Unreadable = append(p.Unreadable, u)
}

func unreadableOf(steps []*Step) Unreadable {
	u := Unreadable{steps: steps}
	for _, s := range steps {
		u.Keys = append(u.Keys, s.Key)
	}
	return u
}

// likeOthers continues a message that has named the first of some steps.
func likeOthers(steps []*Step) string {
	if len(steps) == 1 {
		return ""
	}
	return fmt.Sprintf(", like %d more in this plan", len(steps)-1)
}

// groups yields the steps with equal properties, in the order of their first ones.
func groups[P comparable](steps []*Step, property func(*Step) P) iter.Seq2[P, []*Step] {
	var order []P
	with := map[P][]*Step{}
	for _, s := range steps {
		p := property(s)
		if with[p] == nil {
			order = append(order, p)
		}
		with[p] = append(with[p], s)
	}
	return func(yield func(P, []*Step) bool) {
		for _, p := range order {
			if !yield(p, with[p]) {
				return
			}
		}
	}
}
