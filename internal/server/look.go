package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/stranger"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// admit is how every node, elector and compactor gets into its bucket: it looks, and then opens the keyring. The process
// writes nothing before, and calls leave when it has stopped, also after an error.
func (d *process) admit(ctx context.Context, role keyring.Role) error {
	if err := d.awaitHome(ctx); err != nil {
		return err
	}
	err := d.awaitStorage(ctx, func() error { return d.look(ctx, role) })
	if errors.As(err, new(*admission.RefusedError)) {
		return &Misconfigured{err}
	} else if err != nil {
		return err
	}
	return d.openKeys(ctx, role)
}

// errMoveAwaited means that the bucket is the destination of a move, and holds no cluster yet.
var errMoveAwaited = errors.New("the cluster has not moved here yet")

// admitOnce is admit for a single pass of the compactor. It waits for nothing, and makes no keyring.
func (d *process) admitOnce(ctx context.Context) error {
	impatient, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	err := retry.Do(ctx, retry.Attempts, func(int, error) {}, func() error {
		if err := backup.WaitUntilActive(impatient, d.store, func() { giveUp(errMoveAwaited) }); err != nil {
			return err
		}
		return d.look(ctx, keyring.RoleCompactor)
	})
	if err != nil {
		return err
	}
	return d.readKeys(ctx)
}

// look compares the process with the bucket, with its data directory, and with the members that answer. It only reads.
func (d *process) look(ctx context.Context, role keyring.Role) error {
	head, err := learnCluster(ctx, d.Process, d.store)
	if err != nil {
		return err
	}
	hasPeers := role != keyring.RoleCompactor
	if hasPeers && head != nil {
		if err := stranger.CheckTrust(head.Trust, trustOf(d.Process)); err != nil {
			return err
		}
	}
	p := applicant(d.Process, role)
	if d.terms, err = admission.Check(ctx, d.store, p); err != nil {
		return err
	}
	if hasPeers && !d.TrustsBucket() {
		if err := stranger.Check(ctx, d.store, p.ClusterID, d.network()); err != nil {
			return err
		}
	}
	if role == keyring.RoleNode && p.HasKey {
		return d.refuseNamesake(ctx)
	}
	return nil
}

func applicant(p *config.Process, role keyring.Role) admission.Process {
	a := admission.Process{ClusterID: p.Cluster.ClusterID, NodeID: p.NodeID, HasKey: p.Cluster.Encryption.Key != ""}
	if role == keyring.RoleNode {
		a.DataDir = p.DataDir
	}
	return a
}

func trustOf(p *config.Process) registry.Trust {
	if p.TrustsBucket() {
		return registry.TrustBucket
	}
	return registry.TrustCA
}

// refuseNamesake keeps the namesake of a live node from getting as far as the keyring. A node without a key meets its
// namesake before it publishes a certificate or registers.
func (d *process) refuseNamesake(ctx context.Context) error {
	if d.TrustsBucket() { // it asks with a certificate that is never published
		asker, err := trust.New(d.store, nil, d.identityAs(identity.RolePeer), identity.Options{})
		if err != nil {
			return err
		}
		d.source = asker.Source
	}
	_, err := d.deadPredecessor(ctx)
	return err
}

// chooseAddresses settles what the process tells the others, now that it no longer waits for its network.
func (d *process) chooseAddresses() error {
	if err := d.RefreshAddresses(); err != nil {
		return fmt.Errorf("finding this machine's address: %w; name it with --advertise-peer", err)
	}
	d.log.Info("the others are told these addresses; the flags --advertise-… change them", "event", logevent.AddressChosen,
		"peer", d.AdvertisePeer, "election", d.AdvertiseElection, "client_urls", d.Listeners.AdvertiseURLs)
	return nil
}
