package etcdapi

import (
	"errors"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/kv/limit"
)

// tree encodes a transaction with widths[i] nested transactions at level i.
func tree(t testing.TB, widths ...int) []byte {
	txn := &pb.TxnRequest{}
	for _, n := range slices.Backward(widths) {
		op := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: txn}}
		txn = &pb.TxnRequest{Failure: slices.Repeat([]*pb.RequestOp{op}, n)}
	}
	b, err := proto.Marshal(txn)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestTransactionsAreMeasuredBeforeDecoding(t *testing.T) {
	testutil.Heavy(t)
	for name, c := range map[string]struct {
		encoded []byte
		want    error
	}{
		"the deepest":    {tree(t, slices.Repeat([]int{1}, maxTxnOps)...), nil},
		"64 in 64":       {tree(t, 64, 64), nil},
		"too deep":       {tree(t, slices.Repeat([]int{1}, 5000)...), rpctypes.ErrGRPCTooManyOps},
		"too many":       {tree(t, 40, 40, 40), rpctypes.ErrGRPCTooManyOps},
		"empty compares": {slices.Repeat([]byte{txnCompare<<3 | 2, 0}, 100_000), rpctypes.ErrGRPCTooManyOps},
	} {
		var txn pb.TxnRequest
		if err := newCodec(Limits{}).Unmarshal(mem.BufferSlice{mem.SliceBuffer(c.encoded)}, &txn); err != nil {
			t.Fatal(err)
		}
		if err := (Limits{}).checkTxn(&txn, ProfileEtcd); !errors.Is(err, c.want) || (proto.Size(&txn) == len(c.encoded)) != (c.want == nil) {
			t.Errorf("%s: %d of %d bytes were decoded: %v", name, proto.Size(&txn), len(c.encoded), err)
		}
	}
}

func FuzzUnmarshalTxn(f *testing.F) {
	f.Add(tree(f, 2, 3))
	f.Add(tree(f, slices.Repeat([]int{1}, maxTxnOps+1)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		var got, want pb.TxnRequest
		if (Limits{}).unmarshalTxn(b, &got) != nil || errors.Is((Limits{}).checkTxn(&got, ProfileEtcd), rpctypes.ErrGRPCTooManyOps) {
			return
		}
		if err := proto.Unmarshal(b, &want); err != nil || got.String() != want.String() {
			t.Errorf("got %v, want %v, %v", &got, &want, err)
		}
	})
}

func TestLargestTransactionInJSON(t *testing.T) {
	largest := `{"success":[` + strings.Repeat(`{"request_txn":{}},`, maxTxnTotal)
	if (Limits{}).tooManyObjects([]byte(largest)) || !(Limits{}).tooManyObjects([]byte(largest+"{}")) {
		t.Error("the bound on objects is not that of the largest transaction")
	}
}

// A write must not commit and then fail because its response is too large.
func TestAnswersToWritesCanBeDelivered(t *testing.T) {
	const perOperation = 64 // its header and framing
	if largest := limit.ForWrite().Answer + maxTxnTotal*perOperation; largest >= min(peer.MaxMessageBytes, maxGatewayAnswer) {
		t.Errorf("an answer may have %d bytes", largest)
	}
}
