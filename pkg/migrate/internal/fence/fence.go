// Package fence makes an etcd refuse writes, reversibly, by raising its CORRUPT alarm.
//
// The alarm goes through Raft, so it divides all members' histories at the same point, and survives
// restarts and elections. It stops puts, deletes, grants, revocations, expiry and compaction.
// Reads, renewals, and changes of users and members still succeed.
package fence

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// ID identifies a fence. It takes the place of the member's id in the alarm, so that lifting a
// fence affects no other alarm.
type ID uint64

// In etcdctl's list of alarms, each ID begins with seven nines.
const (
	firstID ID = 9_999_999_000_000_000_000
	ids     ID = 1_000_000_000_000
)

// NewID returns a random ID.
func NewID() ID { return firstID + rand.N(ids) }

// Raise fences etcd, and checks that it refuses a write. It is idempotent.
func (id ID) Raise(ctx context.Context, etcd grpc.ClientConnInterface) error {
	if err := id.send(ctx, etcd, pb.AlarmRequest_ACTIVATE); err != nil {
		return fmt.Errorf("fencing etcd: %w", err)
	}
	// No lease has the id 0, so this changes nothing even in a server that ignores the alarm.
	_, err := pb.NewLeaseClient(etcd).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{})
	if !errors.Is(err, rpctypes.ErrGRPCCorrupt) {
		return fmt.Errorf("fencing etcd: the alarm doesn't stop a write, whose result is: %v", err)
	}
	return nil
}

// Lift removes the fence. It is idempotent.
func (id ID) Lift(ctx context.Context, etcd grpc.ClientConnInterface) error {
	if err := id.send(ctx, etcd, pb.AlarmRequest_DEACTIVATE); err != nil {
		return fmt.Errorf("lifting etcd's fence: %w", err)
	}
	return nil
}

func (id ID) send(ctx context.Context, etcd grpc.ClientConnInterface, action pb.AlarmRequest_AlarmAction) error {
	req := &pb.AlarmRequest{Action: action, MemberID: uint64(id), Alarm: pb.AlarmType_CORRUPT}
	_, err := pb.NewMaintenanceClient(etcd).Alarm(ctx, req)
	return err
}

// Alarms is the state of etcd's alarms.
type Alarms struct {
	Raised bool     // the fence is among them
	Others []string // a description of each other alarm
}

// Alarms lists etcd's alarms, linearizably.
func (id ID) Alarms(ctx context.Context, etcd grpc.ClientConnInterface) (a Alarms, err error) {
	resp, err := pb.NewMaintenanceClient(etcd).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
	if err != nil {
		return a, fmt.Errorf("listing etcd's alarms: %w", err)
	}
	for _, alarm := range resp.Alarms {
		owner := ID(alarm.MemberID)
		isFence := alarm.Alarm == pb.AlarmType_CORRUPT && firstID <= owner && owner < firstID+ids
		switch {
		case !isFence:
			a.Others = append(a.Others, fmt.Sprintf("%v of member %x", alarm.Alarm, alarm.MemberID))
		case owner == id:
			a.Raised = true
		default:
			a.Others = append(a.Others, fmt.Sprintf("the fence %d of another cutover", owner))
		}
	}
	return a, nil
}
