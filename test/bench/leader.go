package main

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// leads reports whether a member of a target leads: etcd's leader, Netsy's Primary.
type leads func(ctx context.Context, t *target, member int) (bool, error)

// leader returns the index of the leader. It waits while there is none, which can happen on a busy machine.
func (t *target) leader(ctx context.Context) (int, error) {
	if t.leads == nil {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		var failed error
		for _, i := range t.members() {
			yes, err := t.leads(ctx, t, i)
			if yes {
				return i, nil
			}
			if err != nil {
				failed = err
			}
		}
		if pause(ctx, 50*time.Millisecond) != nil {
			return 0, errors.Join(errors.New("no member leads"), failed)
		}
	}
}

// byStatus asks as etcdctl endpoint status does.
func byStatus(ctx context.Context, t *target, member int) (bool, error) {
	s, err := t.status(ctx, member)
	if err != nil {
		return false, err
	}
	return s.Leader != 0 && s.Leader == s.Header.GetMemberId(), nil
}

func (t *target) status(ctx context.Context, member int) (*pb.StatusResponse, error) {
	c, err := t.connect(member)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return pb.NewMaintenanceClient(c).Status(ctx, &pb.StatusRequest{})
}
