package check

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// TxnOf returns a transaction that applies all the writes if all their conditions hold.
func TxnOf(writes ...Op) *pb.TxnRequest {
	txn := &pb.TxnRequest{}
	for _, o := range writes {
		if o.If != Always {
			txn.Compare = append(txn.Compare, &pb.Compare{
				Key: []byte(o.Key), Target: pb.Compare_MOD, Result: pb.Compare_EQUAL, TargetUnion: &pb.Compare_ModRevision{ModRevision: o.If},
			})
		}
		if o.Kind == Delete {
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(o.Key), RangeEnd: []byte(o.End)}}})
		} else {
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(o.Key), Value: []byte(o.Value), Lease: o.Lease}}})
		}
	}
	return txn
}
