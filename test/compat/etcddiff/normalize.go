package etcddiff

import (
	"bytes"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/status"
)

// normalize modifies resp to remove server-specific fields. It clears the responder's identity, and replaces lease ids
// with slots.
func (p place) normalize(resp any) {
	switch r := resp.(type) {
	case *pb.RangeResponse:
		p.header(r.Header)
		p.kvs(r.Kvs)
	case *pb.PutResponse:
		p.header(r.Header)
		p.kv(r.PrevKv)
	case *pb.DeleteRangeResponse:
		p.header(r.Header)
		p.kvs(r.PrevKvs)
	case *pb.TxnResponse:
		p.txnResponse(r)
	case *pb.CompactionResponse:
		p.header(r.Header)
	case *pb.LeaseGrantResponse:
		p.header(r.Header)
	case *pb.LeaseRevokeResponse:
		p.header(r.Header)
	case *pb.LeaseKeepAliveResponse:
		p.header(r.Header)
	case *pb.LeaseTimeToLiveResponse:
		p.header(r.Header)
		slices.SortFunc(r.Keys, bytes.Compare) // etcd lists them in the order of a map
	case *pb.LeaseLeasesResponse:
		p.header(r.Header)
	}
}

func (p place) txnResponse(r *pb.TxnResponse) {
	p.header(r.Header)
	for _, op := range r.Responses {
		switch o := op.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			p.normalize(o.ResponseRange)
		case *pb.ResponseOp_ResponsePut:
			p.normalize(o.ResponsePut)
		case *pb.ResponseOp_ResponseDeleteRange:
			p.normalize(o.ResponseDeleteRange)
		case *pb.ResponseOp_ResponseTxn:
			p.normalize(o.ResponseTxn)
		}
	}
}

func (place) header(h *pb.ResponseHeader) {
	if h != nil {
		h.ClusterId, h.MemberId, h.RaftTerm = 0, 0, min(h.RaftTerm, 1) // compare only whether a term is set
	}
}

func (p place) kvs(kvs []*mvccpb.KeyValue) {
	for _, kv := range kvs {
		p.kv(kv)
	}
}

func (p place) kv(kv *mvccpb.KeyValue) {
	if kv == nil {
		return
	}
	if p.noLeases {
		kv.Lease = 0
	}
	for slot, id := range p.leases {
		if kv.Lease == id {
			kv.Lease = slot
			return
		}
	}
}

// text formats the outcome of a request for comparison and display.
func (p place) text(resp fmt.Stringer, err error) string {
	if err != nil {
		s, _ := status.FromError(err)
		return fmt.Sprintf("error %s %q", s.Code(), s.Message())
	}
	p.normalize(resp)
	return resp.String()
}
