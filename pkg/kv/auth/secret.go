package auth

import "github.com/netsy-io/netsy/pkg/record"

// Releases up to 0.10.0 signed tokens with a secret in the head record. No node accepts such tokens any more, but one of
// 0.11.0 would, and whoever reads that record can sign root's. So the secret is removed wherever it is found.

// HasSecret reports whether the head record holds a signing secret.
func (s *State) HasSecret() bool { return len(s.head.Secret) > 0 }

// DropSecret returns the record that removes the signing secret, if there is one. That ends all tokens.
func (s *State) DropSecret() []record.Record {
	if !s.HasSecret() {
		return nil
	}
	c := &change{State: s}
	c.setHead(head{Enabled: s.head.Enabled, Revision: s.head.Revision, EnabledAt: s.head.Revision})
	return c.records
}

// WithoutSecret returns r, or a copy without the signing secret if r holds it. A restored history then never has it.
func WithoutSecret(r *record.Record) *record.Record {
	if string(r.Key) != record.AuthKey {
		return r
	}
	s := New()
	if s.Apply(r) != nil || !s.HasSecret() { // the node that loads a damaged record reports it
		return r
	}
	cleaned := *r
	cleaned.Value = s.DropSecret()[0].Value
	return &cleaned
}
