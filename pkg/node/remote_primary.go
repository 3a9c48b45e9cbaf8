package node

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/node/internal/forward"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/record"
)

// remote implements etcdapi.Primary on a replica. It forwards writes, and serves reads locally once the replica has
// caught up.
type remote struct {
	*forward.Client
	epoch     record.Epoch
	store     *mvcc.Store
	following context.Context // cancelled when the follow stream ends
}

var _ etcdapi.Primary = (*remote)(nil)

func (r *remote) over() bool { return r.following.Err() != nil }

// Snapshot gets the Primary's read index, and waits until this node has reached it.
func (r *remote) Snapshot(ctx context.Context) (*keyspace.Snapshot, error) {
	index, err := r.ReadIndex(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.await(ctx, index.Revision); err != nil {
		return nil, err
	}
	if err := r.compacted(ctx, index.Compaction); err != nil {
		return nil, err
	}
	return r.store.Snapshot(), nil
}

// await waits until rev is published locally. It returns primary.ErrNotPrimary if the follow stream ends first.
func (r *remote) await(ctx context.Context, rev record.Revision) error {
	return waitError(ctx, r.store.AwaitPublished(ctx, rev, r.following.Done()))
}

// waitError converts the error of a wait to primary.ErrNotPrimary, unless ctx has ended. The only other cause is the end
// of the follow stream.
func waitError(ctx context.Context, err error) error {
	if err != nil && ctx.Err() == nil {
		return primary.ErrNotPrimary
	}
	return err
}

// awaitVisible waits until rev is published locally, so that clients can read their own writes. It ignores errors,
// because the write is already committed.
func (r *remote) awaitVisible(ctx context.Context, rev int64) { _ = r.await(ctx, record.Revision(rev)) }

// Txn forwards a transaction.
func (r *remote) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	resp, err := r.Client.Txn(ctx, req)
	if err == nil {
		r.awaitVisible(ctx, resp.GetHeader().GetRevision())
	}
	return resp, err
}

// Put forwards a put.
func (r *remote) Put(ctx context.Context, req *pb.PutRequest) (*pb.PutResponse, error) {
	resp, err := r.Client.Put(ctx, req)
	if err == nil {
		r.awaitVisible(ctx, resp.GetHeader().GetRevision())
	}
	return resp, err
}

// DeleteRange forwards a deletion.
func (r *remote) DeleteRange(ctx context.Context, req *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	resp, err := r.Client.DeleteRange(ctx, req)
	if err == nil {
		r.awaitVisible(ctx, resp.GetHeader().GetRevision())
	}
	return resp, err
}

// Administer forwards an auth or alarm request.
func (r *remote) Administer(ctx context.Context, req *pb.InternalRaftRequest) (record.Revision, error) {
	rev, err := r.Client.Administer(ctx, req)
	if err == nil {
		r.awaitVisible(ctx, int64(rev))
	}
	return rev, err
}

// Compact forwards a compaction, and waits until it is visible locally.
func (r *remote) Compact(ctx context.Context, rev record.Revision) error {
	err := r.Client.Compact(ctx, rev)
	if err == nil {
		_ = r.compacted(ctx, rev)
	}
	return err
}

// compacted is like await, but waits until the local store is compacted up to rev.
func (r *remote) compacted(ctx context.Context, rev record.Revision) error {
	return waitError(ctx, r.store.AwaitCompacted(ctx, rev, r.following.Done()))
}
