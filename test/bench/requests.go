package main

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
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

// list reads a page as kube-apiserver does: limited, of the newest revision.
func (w *worker) list(ctx context.Context, from, end []byte, limit int) (*pb.RangeResponse, error) {
	return w.kv.Range(ctx, &pb.RangeRequest{Key: from, RangeEnd: end, Limit: int64(limit)})
}

func (w *worker) count(ctx context.Context, from, end []byte) (int64, error) {
	resp, err := w.kv.Range(ctx, &pb.RangeRequest{Key: from, RangeEnd: end, CountOnly: true})
	if err != nil {
		return 0, err
	}
	return resp.Count, nil
}
