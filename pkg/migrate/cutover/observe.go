package cutover

import (
	"context"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/migrate/internal/fence"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// observation is what must not change in etcd between the fence and the hand-over.
type observation struct {
	alarms       fence.Alarms
	revision     record.Revision
	authEnabled  bool
	authRevision uint64
	members      []uint64
}

// observe reads etcd's state. It fails once etcd has lost its quorum, but then nothing in that state can change either.
func observe(ctx context.Context, etcd grpc.ClientConnInterface, id fence.ID) (o observation, err error) {
	if o.alarms, err = id.Alarms(ctx, etcd); err != nil {
		return o, err
	}
	if o.revision, err = remote.Revision(ctx, etcd); err != nil {
		return o, err
	}
	auth, err := pb.NewAuthClient(etcd).AuthStatus(ctx, &pb.AuthStatusRequest{})
	if err != nil {
		return o, fmt.Errorf("reading the state of etcd's Auth: %w", err)
	}
	o.authEnabled, o.authRevision = auth.Enabled, auth.AuthRevision
	list, err := pb.NewClusterClient(etcd).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return o, fmt.Errorf("listing etcd's members: %w", err)
	}
	for _, m := range list.Members {
		o.members = append(o.members, m.ID)
	}
	return o, nil
}

// checkFence requires the fence as the only alarm, and no member beyond the planned ones.
func (o observation) checkFence(planned []remote.Member) error {
	if !o.alarms.Raised {
		return errors.New("somebody has disarmed the alarm that fenced etcd")
	}
	for _, id := range o.members {
		if !slices.ContainsFunc(planned, func(m remote.Member) bool { return m.ID == id }) {
			return fmt.Errorf("the member %x has joined etcd meanwhile", id)
		}
	}
	return checkNoOthers(o.alarms)
}

// checkUnchanged also requires that etcd is still what was copied.
func (o observation) checkUnchanged(fenced observation, planned []remote.Member) error {
	if err := o.checkFence(planned); err != nil {
		return err
	}
	if o.revision != fenced.revision {
		return fmt.Errorf("etcd has moved from revision %d to %d, so its fence was lifted for a while", fenced.revision, o.revision)
	}
	if o.authEnabled != fenced.authEnabled || o.authRevision != fenced.authRevision {
		return errors.New("etcd's users or roles have changed meanwhile, which the fence can't prevent")
	}
	return nil
}
