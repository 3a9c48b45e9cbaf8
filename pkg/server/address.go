package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// ErrAddressChanged stops a server whose machine has a new address. Its next start advertises that.
var ErrAddressChanged = errors.New("this machine's address has changed")

const (
	// addressPoll is the time between two looks at the machine's addresses.
	addressPoll = 3 * time.Second
	// reconnectTimeout bounds one attempt to reach the bucket from a new address.
	reconnectTimeout = 15 * time.Second
)

// chooseAddresses sets the advertised addresses that were not given.
func (proc *process) chooseAddresses(ctx context.Context) error {
	if !proc.GuessesAddress() {
		return nil
	}
	list := registry.New(proc.store, proc.Cluster.ClusterID).NewNodeList()
	nodes, _, err := list.Refresh(ctx)
	if err != nil {
		return err
	}
	registered := map[string]string{}
	for _, n := range append(nodes, list.Gone()...) {
		registered[n.NodeID] = n.PeerAddress()
	}
	if err := proc.ChooseAddresses(ctx, registered); err != nil {
		return fmt.Errorf("finding this machine's address: %w; name it with --advertise-peer", err)
	}
	return nil
}

// awaitNewAddress returns ErrAddressChanged once two polls in a row have found the same new address,
// because a network that is being reconfigured passes through others. It returns nil when ctx ends.
//
// It also waits until the bucket answers. A restart during an outage of the bucket would block, and a node would stop serving the
// requests that it still can.
func (proc *process) awaitNewAddress(ctx context.Context) error {
	if !proc.GuessesAddress() {
		return nil
	}
	last := ""
	for wait.ForTick(ctx, addressPoll) == nil {
		next := proc.NewAddress()
		if next != "" && next == last && proc.reachesBucket(ctx) {
			proc.log.Warn("this machine's address has changed; starting again to advertise it",
				"event", logevent.AddressChanged, "address", next)
			return ErrAddressChanged
		}
		last = next
	}
	return nil
}

// reachesBucket reports whether the bucket answers a new client. The connections of proc.store may
// still have the old address.
func (proc *process) reachesBucket(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, reconnectTimeout)
	defer cancel()
	st, err := openStore(ctx, proc.options)
	if err != nil {
		return false
	}
	defer closeStore(st)
	_, _, err = registry.New(st, proc.Cluster.ClusterID).NewNodeList().Refresh(ctx)
	return err == nil
}
