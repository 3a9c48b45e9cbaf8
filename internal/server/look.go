package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket/admission"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/stranger"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/pkg/identity"
)

// look decides whether a node or an elector may work in its bucket. It comes before the first write, and only reads.
func (d *process) look(ctx context.Context, role identity.Role) error {
	if err := d.awaitHome(ctx); err != nil {
		return err
	}
	err := d.awaitStorage(ctx, func() error { return d.lookOnce(ctx, role) })
	if errors.As(err, new(*admission.RefusedError)) {
		return &Misconfigured{err}
	}
	return err
}

func (d *process) lookOnce(ctx context.Context, role identity.Role) error {
	hasKey := d.Cluster.Encryption.Key != ""
	if hasKey || d.TrustsBucket() { // any other process has stranger.Check before its first lasting write
		if err := d.checkHead(ctx); err != nil {
			return err
		}
	}
	p := admission.Process{ClusterID: d.Cluster.ClusterID, NodeID: d.NodeID, HasKey: hasKey}
	if role == identity.RolePeer {
		p.DataDir = d.DataDir
	}
	if err := admission.Check(ctx, d.store, p); err != nil || !hasKey || !d.TrustsBucket() || role != identity.RolePeer {
		return err
	}
	// The namesake of a live node must not get as far as the keyring. It asks with a certificate that is never published.
	asker, err := trust.New(d.store, nil, d.identityAs(role), identity.Options{})
	if err != nil {
		return err
	}
	d.source = asker.Source
	_, err = d.deadPredecessor(ctx)
	return err
}

// checkHead compares the cluster's id and its kind of trust with the process's own.
func (d *process) checkHead(ctx context.Context) error {
	head, err := learnCluster(ctx, d.Process, d.store)
	switch {
	case head == nil:
		return err
	case d.TrustsBucket():
		return stranger.CheckTrust(head.Trust, registry.TrustBucket)
	}
	return stranger.CheckTrust(head.Trust, registry.TrustCA)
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
