package etcdapi

import (
	"cmp"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// maxRequestBytes and maxTxnOps are etcd's defaults (server/embed/config.go:
	// DefaultMaxRequestBytes, DefaultMaxTxnOps); clients are built for them.
	maxRequestBytes   = 1.5 * 1024 * 1024
	grpcOverheadBytes = 512 * 1024
	maxTxnOps         = 128
	// maxKeyBytes limits the size of a key, because all keys are kept in memory. Kubernetes' longest keys are below 1
	// KiB.
	maxKeyBytes = 64 * 1024
)

// Limits bound one request, as etcd's --max-request-bytes and --max-txn-ops do. Zero means etcd's default. They must not
// be above limit.MaxRequestBytes and limit.MaxTxnOps.
type Limits struct {
	RequestBytes int
	TxnOps       int
}

func (l Limits) requestBytes() int { return cmp.Or(l.RequestBytes, maxRequestBytes) }
func (l Limits) txnOps() int       { return cmp.Or(l.TxnOps, maxTxnOps) }

// messageBytes returns the size of the largest message that gRPC accepts. It exceeds the request limit, so that a
// slightly oversized request gets etcd's error instead of gRPC's.
func (l Limits) messageBytes() int { return l.requestBytes() + grpcOverheadBytes }

func (l Limits) checkSize(req proto.Message) error {
	if proto.Size(req) > l.requestBytes() {
		return rpctypes.ErrGRPCRequestTooLarge
	}
	return nil
}

// checkWritableKey refuses keys that no client may write.
func checkWritableKey(key []byte) error {
	if len(key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	if len(key) > maxKeyBytes {
		return status.Errorf(codes.InvalidArgument, "netsy: key has %d bytes, at most %d are allowed", len(key), maxKeyBytes)
	}
	if record.IsReserved(key) {
		return status.Errorf(codes.InvalidArgument, "netsy: key %.200q is reserved", key)
	}
	return nil
}

func checkRange(r *pb.RangeRequest) error {
	if len(r.Key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	if _, ok := pb.RangeRequest_SortOrder_name[int32(r.SortOrder)]; !ok {
		return rpctypes.ErrGRPCInvalidSortOption
	}
	if _, ok := pb.RangeRequest_SortTarget_name[int32(r.SortTarget)]; !ok {
		return rpctypes.ErrGRPCInvalidSortOption
	}
	return nil
}

func checkPut(r *pb.PutRequest) error {
	if len(r.Key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	if r.IgnoreValue && len(r.Value) != 0 {
		return rpctypes.ErrGRPCValueProvided
	}
	if r.IgnoreLease && r.Lease != 0 {
		return rpctypes.ErrGRPCLeaseProvided
	}
	return checkWritableKey(r.Key)
}

func checkDelete(r *pb.DeleteRangeRequest) error {
	if len(r.Key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	if len(r.RangeEnd) != 0 {
		return nil // a range never includes reserved keys
	}
	return checkWritableKey(r.Key)
}

// checkTxn applies etcd's validation. In the kubernetes profile it also refuses multi-key writes, which kube-apiserver
// never sends.
func (l Limits) checkTxn(r *pb.TxnRequest, p Profile) error {
	if err := checkOperations(r, l.txnOps()); err != nil {
		return err
	}
	if p != ProfileEtcd && !(writesOne(r.Success) && writesOne(r.Failure)) {
		return status.Errorf(codes.InvalidArgument, "netsy: with etcd_api %q a branch of a transaction may put or delete one key; set it to %q in the cluster file for more", p, ProfileEtcd)
	}
	if keyspace.WritesTwice(r) {
		return rpctypes.ErrGRPCDuplicateKey
	}
	return nil
}

// checkOperations validates r and its nested transactions. The second argument is the remaining operation limit, which
// each level of nesting reduces.
func checkOperations(r *pb.TxnRequest, most int) error {
	most -= max(len(r.Compare), len(r.Success), len(r.Failure))
	if most < 0 {
		return rpctypes.ErrGRPCTooManyOps
	}
	for _, c := range r.Compare {
		if len(c.Key) == 0 {
			return rpctypes.ErrGRPCEmptyKey
		}
		if err := checkCompare(c); err != nil {
			return err
		}
	}
	for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		if err := checkBranch(branch, most); err != nil {
			return err
		}
	}
	return nil
}

func checkCompare(c *pb.Compare) error {
	if _, ok := pb.Compare_CompareResult_name[int32(c.Result)]; !ok {
		return status.Errorf(codes.InvalidArgument, "netsy: compare on key %.200q has an unknown operator %d", c.Key, c.Result)
	}
	if _, ok := pb.Compare_CompareTarget_name[int32(c.Target)]; !ok {
		return status.Errorf(codes.InvalidArgument, "netsy: compare on key %.200q has an unknown target %d", c.Key, c.Target)
	}
	return nil
}

func checkBranch(ops []*pb.RequestOp, most int) error {
	for _, op := range ops {
		var err error
		switch o := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			err = checkRange(o.RequestRange)
		case *pb.RequestOp_RequestPut:
			err = checkPut(o.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			err = checkDelete(o.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn:
			err = checkOperations(o.RequestTxn, most)
		default:
			err = rpctypes.ErrGRPCKeyNotFound // etcd's error for an empty operation
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writesOne reports whether ops write one key at most.
func writesOne(ops []*pb.RequestOp) bool {
	writes := 0
	for _, op := range ops {
		switch o := op.Request.(type) {
		case *pb.RequestOp_RequestPut:
			writes++
		case *pb.RequestOp_RequestDeleteRange:
			writes++
			if len(o.RequestDeleteRange.RangeEnd) != 0 {
				return false
			}
		case *pb.RequestOp_RequestTxn:
			return false
		}
	}
	return writes <= 1
}
