package etcdapi

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// ErrUseOtherNode refuses a request that has not begun, and that another node can serve. The text must not change:
// etcd's Go client recognizes it, and retries even a write, on its next endpoint.
var ErrUseOtherNode = status.Error(codes.Unavailable, "there is no connection available")

// errorTable maps internal errors to etcd's, which clients recognize by code and exact text. The first match wins.
//
// It follows two rules. A write with an unknown outcome is Unavailable "request timed out", never DeadlineExceeded or
// Canceled, which clients would silently retry. And an internal failure must never look like a failed compare.
var errorTable = []struct {
	is   error
	grpc error
}{
	{is: primary.ErrUnknownOutcome, grpc: rpctypes.ErrGRPCTimeout},
	{is: primary.ErrNotPrimary, grpc: rpctypes.ErrGRPCNoLeader},
	{is: primary.ErrDraining, grpc: rpctypes.ErrGRPCLeaderChanged},
	{is: primary.ErrDeposed, grpc: rpctypes.ErrGRPCLeaderChanged},
	{is: primary.ErrQueueFull, grpc: rpctypes.ErrGRPCRequestTooManyRequests},
	{is: primary.ErrNoSpace, grpc: rpctypes.ErrGRPCNoSpace},
	{is: mvcc.ErrCompacted, grpc: rpctypes.ErrGRPCCompacted},
	{is: mvcc.ErrFutureRev, grpc: rpctypes.ErrGRPCFutureRev},
	{is: keyspace.ErrKeyNotFound, grpc: rpctypes.ErrGRPCKeyNotFound},
	{is: lease.ErrLeaseNotFound, grpc: rpctypes.ErrGRPCLeaseNotFound},
	{is: lease.ErrLeaseExists, grpc: rpctypes.ErrGRPCLeaseExist},
	{is: lease.ErrLeaseTTLTooLarge, grpc: rpctypes.ErrGRPCLeaseTTLTooLarge},
	{is: lease.ErrTooManyLeases, grpc: rpctypes.ErrGRPCRequestTooManyRequests},
	// The request had no effect, and may succeed on another node.
	{is: disklog.ErrDisk, grpc: rpctypes.ErrGRPCUnhealthy},
	{is: disklog.ErrCorrupt, grpc: rpctypes.ErrGRPCUnhealthy},
	{is: disklog.ErrClosed, grpc: rpctypes.ErrGRPCUnhealthy},
	// Temporary failures that the client should retry: a serializable read on a replica that has just loaded a
	// snapshot, or a linearizable read or a compaction that needed cluster.json.
	{is: mvcc.ErrOvertaken, grpc: rpctypes.ErrGRPCTimeout},
	{is: objectstore.ErrUnavailable, grpc: rpctypes.ErrGRPCTimeout},
	{is: objectstore.ErrUnknownOutcome, grpc: rpctypes.ErrGRPCTimeout},
	{is: registry.ErrUnknownOutcome, grpc: rpctypes.ErrGRPCTimeout},
	{is: registry.ErrBusy, grpc: rpctypes.ErrGRPCTimeout},
}

// toStatus converts err to the gRPC error for the client. ctx must be the client's context.
func toStatus(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if cause := ctx.Err(); cause != nil {
		return status.FromContextError(cause).Err() // the client is no longer waiting
	}
	for _, row := range errorTable {
		if errors.Is(err, row.is) {
			return row.grpc
		}
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return rpctypes.ErrGRPCTimeout // the server's timeout, not the client's
	}
	if s, ok := status.FromError(err); ok {
		return s.Err()
	}
	return status.Error(codes.Unknown, err.Error())
}
