package etcdapi

import (
	"bytes"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Decoding a message can take hundreds of times its size in memory if it is deeply nested or consists of empty
// operations. So transactions are measured before they are decoded.

const (
	// maxTxnTotal limits the total number of compares and operations in a transaction, including its nested
	// transactions. It easily allows two full levels: 64 nested transactions, each with 64 compares and 64 operations
	// per branch.
	maxTxnTotal = 32768
	// maxJSONDepth is the message depth of the deepest transaction that checkOperations accepts.
	maxJSONDepth = 2*maxTxnOps + 8
)

// txnTotal returns maxTxnTotal, raised if necessary to fit the largest flat transaction that l allows.
func (l Limits) txnTotal() int { return max(maxTxnTotal, 3*l.txnOps()) }

var errTxnTooLarge = errors.New("too many operations")

// unmarshalTxn decodes a transaction unless it nests too deeply or has too many operations. gRPC reports any error of
// a codec as Internal, so in that case txn becomes a stand-in that checkTxn refuses with etcd's error.
func (l Limits) unmarshalTxn(encoded []byte, txn *pb.TxnRequest) error {
	left := l.txnTotal()
	switch err := measureTxn(encoded, 0, &left); {
	case errors.Is(err, errTxnTooLarge):
		txn.Compare = make([]*pb.Compare, l.txnOps()+1)
		empty := &pb.Compare{}
		for i := range txn.Compare {
			txn.Compare[i] = empty
		}
		return nil
	case err != nil:
		return err
	}
	return proto.Unmarshal(encoded, txn)
}

// Field numbers in etcd's rpc.proto.
const (
	txnCompare, txnSuccess, txnFailure = 1, 2, 3 // in TxnRequest
	opTxn                              = 4       // in RequestOp
)

// measureTxn subtracts the compares and operations of an encoded TxnRequest from *left.
func measureTxn(txn []byte, depth int, left *int) error {
	if depth > maxTxnOps { // each level uses at least one operation; raising TxnOps doesn't raise this limit
		return errTxnTooLarge
	}
	return eachMessage(txn, func(field protowire.Number, op []byte) error {
		if field != txnCompare && field != txnSuccess && field != txnFailure {
			return nil
		}
		if *left--; *left < 0 {
			return errTxnTooLarge
		}
		if field == txnCompare {
			return nil
		}
		return eachMessage(op, func(field protowire.Number, nested []byte) error {
			if field != opTxn {
				return nil
			}
			return measureTxn(nested, depth+1, left)
		})
	})
}

// eachMessage calls fn with each length-delimited field of an encoded message.
func eachMessage(b []byte, fn func(protowire.Number, []byte) error) error {
	for len(b) > 0 {
		field, kind, tag := protowire.ConsumeTag(b)
		if tag < 0 {
			return protowire.ParseError(tag)
		}
		n := protowire.ConsumeFieldValue(field, kind, b[tag:])
		if n < 0 {
			return protowire.ParseError(n)
		}
		if kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(b[tag:])
			if err := fn(field, value); err != nil {
				return err
			}
		}
		b = b[tag+n:]
	}
	return nil
}

// tooManyObjects reports whether a JSON text has more objects than the largest allowed transaction, which has two
// objects per operation. Counting braces is enough, because keys and values are base64 and contain no braces.
func (l Limits) tooManyObjects(text []byte) bool {
	return bytes.Count(text, []byte("{")) > 2*l.txnTotal()+1
}
