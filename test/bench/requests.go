package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The requests are those that kube-apiserver makes of its etcd
// (k8s.io/apiserver/pkg/storage/etcd3).

func isAt(key []byte, mod int64) []*pb.Compare {
	return []*pb.Compare{{Key: key, Target: pb.Compare_MOD, Result: pb.Compare_EQUAL, TargetUnion: &pb.Compare_ModRevision{ModRevision: mod}}}
}

func elseRead(key []byte) []*pb.RequestOp {
	return []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}}
}

func put(key, value []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}}
}

func putIf(key, value []byte, mod int64) *pb.TxnRequest {
	r := &pb.TxnRequest{Compare: isAt(key, mod), Success: []*pb.RequestOp{put(key, value)}}
	if mod != 0 {
		r.Failure = elseRead(key)
	}
	return r
}

// txn sends a write of a key that nobody else writes, so it must succeed.
func (w *worker) txn(ctx context.Context, r *pb.TxnRequest) (revision int64, err error) {
	resp, err := w.kv.Txn(ctx, r)
	if err != nil {
		return 0, err
	}
	c := r.Compare[0]
	switch {
	case !resp.Succeeded:
		return 0, fmt.Errorf("%s is not at revision %d, and nobody else writes it", c.Key, c.GetModRevision())
	case resp.Header.GetRevision() <= w.last:
		return 0, fmt.Errorf("the write of %s has revision %d, one before it %d", c.Key, resp.Header.GetRevision(), w.last)
	}
	w.last = resp.Header.Revision
	return w.last, nil
}

// write creates key, or updates it if this worker wrote it before.
func (w *worker) write(ctx context.Context, key []byte) error {
	rev, err := w.txn(ctx, putIf(key, w.value, w.rev[string(key)]))
	if err == nil {
		w.rev[string(key)] = rev
	}
	return err
}

// list reads a page as kube-apiserver does: limited, of the newest revision, and again if the leader changes.
func (w *worker) list(ctx context.Context, from, end []byte, limit int) (resp *pb.RangeResponse, err error) {
	err = retry(ctx, func() error {
		resp, err = w.kv.Range(ctx, &pb.RangeRequest{Key: from, RangeEnd: end, Limit: int64(limit)})
		return err
	})
	return resp, err
}

func (w *worker) count(ctx context.Context, from, end []byte) (int64, error) {
	resp, err := w.kv.Range(ctx, &pb.RangeRequest{Key: from, RangeEnd: end, CountOnly: true})
	if err != nil {
		return 0, err
	}
	return resp.Count, nil
}

// retry repeats a request that the server refuses because it has too much to upload, or because its Primary changes.
func retry(ctx context.Context, do func() error) error {
	for {
		err := do()
		if code := status.Code(err); code != codes.ResourceExhausted && code != codes.Unavailable {
			return err
		}
		if pause(ctx, 20*time.Millisecond) != nil {
			return err
		}
	}
}

func compact(ctx context.Context, kv pb.KVClient, revision int64) error {
	err := retry(ctx, func() error { _, err := kv.Compact(ctx, &pb.CompactionRequest{Revision: revision}); return err })
	if errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted) {
		return nil
	}
	return err
}
