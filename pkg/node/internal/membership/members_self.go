package membership

import (
	"context"
	"errors"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// register registers a starting node. If MemberAdd has created a member with this node's peer URLs, the node takes that
// member's id.
func (m *Members) register(ctx context.Context, self registry.Node) error {
	reg := m.cfg.Registry
	v, err := m.read(ctx, true)
	switch {
	case errors.Is(err, registry.ErrNotFound): // no elector has seen a node yet
		return reg.RegisterNode(ctx, self)
	case err != nil:
		return err
	}
	if err := m.change(ctx, &v, func() error { return v.JoinAs(self) }); err != nil {
		return err
	}
	if err := reg.RegisterNode(ctx, self); err != nil {
		return err
	}
	if v.Removed(self.NodeID) {
		m.noteRemoved()
	}
	if len(v.Members.Expected) == 0 {
		return nil
	}
	return m.change(ctx, &v, func() error { v.Arrive(self.NodeID); return nil })
}

// CheckRemoved reads the bucket, and makes the node leave the cluster if the node is marked as removed. It returns
// registry.ErrMemberRemoved if, in addition, the cluster no longer needs the node's disk.
func (m *Members) CheckRemoved(ctx context.Context) error {
	v, err := m.read(ctx, true)
	if err != nil || !v.Removed(m.cfg.Self.NodeID) {
		return err
	}
	m.noteRemoved()
	if v.Released(m.cfg.Self.NodeID) {
		return registry.ErrMemberRemoved
	}
	return nil
}

func (m *Members) noteRemoved() {
	select {
	case m.removed <- struct{}{}:
	default:
	}
}

// AwaitRemoval returns registry.ErrMemberRemoved when the node must stop because it was removed, or nil when ctx ends. A voter stays
// until there is a Primary, because the election may need its promise.
func (m *Members) AwaitRemoval(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-m.removed:
	}
	for {
		if m.cfg.Node.ReachesPrimary() || errors.Is(m.CheckRemoved(ctx), registry.ErrMemberRemoved) {
			m.cfg.Logger.Warn("this member has been removed from the cluster, and stops", "event", logevent.MemberRemoved)
			return registry.ErrMemberRemoved
		}
		if wait.For(ctx, registerRetry) != nil {
			return nil
		}
	}
}
