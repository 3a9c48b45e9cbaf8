package primary

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/node/internal/coalesce"
	"github.com/netsy-io/netsy/pkg/node/internal/replication"
	"github.com/netsy-io/netsy/pkg/record"
)

// readProof is the part of a term that proves that no later Primary has acknowledged a write, as a linearizable read
// requires. The proof is a read lease from the elector, a round of the voters, or a read of cluster.json. Concurrent
// reads share one round.
type readProof struct {
	cfg  *Config
	term provenTerm
	life context.Context // ends with the term
	feed *replication.Feed

	lease  leaseSlot
	rules  atomic.Pointer[[]registry.Durability] // see ledger.possible
	rounds *coalesce.Group[struct{}]
}

// provenTerm is what a readProof needs from its term.
type provenTerm interface {
	EndFor(Reason, error)
	Over() <-chan struct{}
}

// newReadProof returns a proof without a feed, which the caller must set before the voters can prove anything.
func newReadProof(life context.Context, cfg *Config, term provenTerm) *readProof {
	p := &readProof{cfg: cfg, term: term, life: life}
	p.rounds = coalesce.New(func(ctx context.Context) (struct{}, error) { return struct{}{}, p.confirmTerm(ctx) })
	return p
}

// RenewLease installs a read lease granted by the elector.
func (p *readProof) RenewLease(l ReadLease) {
	if l.Epoch == p.cfg.Epoch && p.life.Err() == nil {
		p.lease.renew(l)
	}
}

// Confirm proves that the term was current at some moment during the call, using the read lease or confirmTerm. If the
// Primary turns out to be deposed, the term ends.
func (p *readProof) Confirm(ctx context.Context) error {
	if p.life.Err() == nil && p.lease.holds(p.cfg.Epoch, time.Now()) {
		return nil
	}
	if p.life.Err() != nil {
		return ErrNotPrimary
	}
	_, err := p.rounds.Answer(ctx, p.term.Over(), ErrNotPrimary)
	return err
}

// confirmTerm proves that the term is still current. It asks the voters if acks commit writes. If
// they don't, or are late, it also reads cluster.json, and takes the first proof that arrives.
// ErrDeposed ends the term. An unreachable bucket doesn't, as it is no evidence of a later Primary.
func (p *readProof) confirmTerm(ctx context.Context) error {
	if p.provenByVoters(ctx, p.cfg.Replication.QuorumTimeout) {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	proven := make(chan bool)
	go func() {
		ok := p.awaitProofByPeers(ctx)
		cancel()
		proven <- ok
	}()
	err := p.cfg.ClusterRecord.StillPrimary(ctx)
	cancel()
	byPeers := <-proven
	switch {
	case errors.Is(err, ErrDeposed):
		p.term.EndFor(Superseded, err)
	case byPeers:
		return nil
	}
	return err
}

// peerProofRetry is the pause between two attempts to prove the term without the bucket.
const peerProofRetry = 50 * time.Millisecond

// awaitProofByPeers reports whether a read lease or the voters prove the term before ctx ends.
func (p *readProof) awaitProofByPeers(ctx context.Context) bool {
	for began := time.Now(); wait.For(ctx, peerProofRetry) == nil; {
		patience := 2*p.cfg.Replication.QuorumTimeout + time.Since(began)
		if p.lease.holds(p.cfg.Epoch, time.Now()) || p.provenByVoters(ctx, patience) {
			return true
		}
	}
	return false
}

// provenByVoters reports whether enough voters confirm in time that they have promised no later
// epoch. The rules must not change during the round.
func (p *readProof) provenByVoters(ctx context.Context, within time.Duration) bool {
	rules := p.provingRules()
	if rules == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err := p.feed.Round(ctx, func(answered []registry.NodeRef) bool { return p.proven(*rules, answered) })
	return err == nil && p.rules.Load() == rules
}

// provingRules returns the rules under which voters can prove the term now, or nil if they can't.
func (p *readProof) provingRules() *[]registry.Durability {
	rules := p.rules.Load()
	if rules == nil || len(*rules) == 0 || len((*rules)[0].Voters) < 2 ||
		p.cfg.Store.ElectionState().Promised != p.cfg.Epoch {
		return nil
	}
	return rules
}

// proven reports whether this node and the given ones prove the term under every rule that an
// election may have used.
func (p *readProof) proven(rules []registry.Durability, answered []registry.NodeRef) bool {
	return !slices.ContainsFunc(rules, func(d registry.Durability) bool {
		return !quorum.Proven(d, p.cfg.Self, answered)
	})
}

// SnapshotFor is like Snapshot, for the reads of a replica that has read its promise after they
// began. That counts as its answer to a round, which is all that three voters need.
func (p *readProof) SnapshotFor(ctx context.Context, asker registry.NodeRef, promised record.Epoch) (*keyspace.Snapshot, error) {
	sn, rules := p.cfg.Store.Snapshot(), p.provingRules()
	if promised == p.cfg.Epoch && rules != nil && p.proven(*rules, []registry.NodeRef{asker}) && p.life.Err() == nil {
		return sn, nil
	}
	return p.Snapshot(ctx)
}

// Snapshot returns a committed state that is current as of some moment after the call.
func (p *readProof) Snapshot(ctx context.Context) (*keyspace.Snapshot, error) {
	// Load the snapshot first. If the lease still holds afterwards, no other Primary can have acknowledged a write that
	// the snapshot lacks.
	sn := p.cfg.Store.Snapshot()
	if p.life.Err() == nil && p.lease.holds(p.cfg.Epoch, time.Now()) {
		return sn, nil
	}
	if err := p.Confirm(ctx); err != nil {
		return nil, err
	}
	return p.cfg.Store.Snapshot(), nil
}
