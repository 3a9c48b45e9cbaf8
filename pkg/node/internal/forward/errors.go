package forward

import (
	"context"
	"errors"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/lease"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// kinds maps errors to their wire representation and back. The first match wins. ErrUnknownOutcome comes first because
// it wraps its cause, which must not hide it.
var kinds = []struct {
	kind pb.ForwardError_Kind
	err  error
}{
	{pb.ForwardError_KIND_UNKNOWN_OUTCOME, primary.ErrUnknownOutcome},
	{pb.ForwardError_KIND_NOT_PRIMARY, primary.ErrNotPrimary},
	{pb.ForwardError_KIND_DRAINING, primary.ErrDraining},
	{pb.ForwardError_KIND_BUSY, primary.ErrQueueFull},
	{pb.ForwardError_KIND_NO_SPACE, primary.ErrNoSpace},
	{pb.ForwardError_KIND_COMPACTED, mvcc.ErrCompacted},
	{pb.ForwardError_KIND_FUTURE_REVISION, mvcc.ErrFutureRev},
	{pb.ForwardError_KIND_KEY_NOT_FOUND, keyspace.ErrKeyNotFound},
	{pb.ForwardError_KIND_LEASE_NOT_FOUND, lease.ErrLeaseNotFound},
	{pb.ForwardError_KIND_LEASE_TTL_TOO_LARGE, lease.ErrLeaseTTLTooLarge},
	{pb.ForwardError_KIND_TOO_MANY_LEASES, lease.ErrTooManyLeases},
}

// equivalents maps errors from the Primary's dependencies to the errors that a replica's client should see. It is
// consulted only if the table kinds has no match.
var equivalents = []struct {
	err error
	as  error
}{
	{primary.ErrDeposed, primary.ErrNotPrimary},
	{registry.ErrUnknownOutcome, primary.ErrUnknownOutcome}, // a compaction's write to cluster.json can fail this way
	{objectstore.ErrUnknownOutcome, primary.ErrUnknownOutcome},
	{objectstore.ErrUnavailable, rpctypes.ErrGRPCTimeout},
	{registry.ErrBusy, rpctypes.ErrGRPCTimeout},
	{lease.ErrLeaseExists, rpctypes.ErrGRPCLeaseExist},
	{disklog.ErrDisk, rpctypes.ErrGRPCUnhealthy}, // the request was not executed
	{disklog.ErrCorrupt, rpctypes.ErrGRPCUnhealthy},
	{disklog.ErrClosed, rpctypes.ErrGRPCUnhealthy},
}

// encodeError converts err to a message. The argument proposed is true for a write that may still commit after its
// deadline or the end of the stream.
func encodeError(err error, proposed bool) *pb.ForwardError {
	kind, known := kindOf(err)
	if known {
		return &pb.ForwardError{Kind: kind, Message: text(err)}
	}
	for _, row := range equivalents {
		if errors.Is(err, row.err) {
			if kind, known := kindOf(row.as); known {
				return &pb.ForwardError{Kind: kind, Message: text(err)}
			}
			return encodeStatus(status.Convert(row.as))
		}
	}
	s, isStatus := status.FromError(err)
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), isStatus && timedOut(s.Code()):
		return &pb.ForwardError{Kind: timeKind(proposed), Message: text(err)}
	case isStatus:
		return encodeStatus(s)
	}
	return &pb.ForwardError{Kind: pb.ForwardError_KIND_UNSPECIFIED, Message: text(err)}
}

func kindOf(err error) (pb.ForwardError_Kind, bool) {
	for _, row := range kinds {
		if errors.Is(err, row.err) {
			return row.kind, true
		}
	}
	return 0, false
}

// timeKind returns the error kind for a timeout or cancellation.
func timeKind(proposed bool) pb.ForwardError_Kind {
	if proposed {
		return pb.ForwardError_KIND_UNKNOWN_OUTCOME
	}
	return pb.ForwardError_KIND_NOT_PRIMARY
}

// timedOut reports whether c is a timeout or a cancellation, after which it is unknown whether the request was
// executed.
func timedOut(c codes.Code) bool { return c == codes.Canceled || c == codes.DeadlineExceeded }

func encodeStatus(s *status.Status) *pb.ForwardError {
	return &pb.ForwardError{Kind: pb.ForwardError_KIND_STATUS, Code: int32(s.Code()), Message: valid(s.Message())}
}

func text(err error) string { return valid(err.Error()) }

// valid truncates s and replaces invalid UTF-8, which gRPC refuses to send.
func valid(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxErrorText)], "\uFFFD") }

// answeredError is an error received from the Primary. It keeps the original text, and wraps the matching sentinel.
type answeredError struct {
	is   error
	text string
}

func (e *answeredError) Error() string { return e.text }
func (e *answeredError) Unwrap() error { return e.is }

// decodeError converts e to an error, which is never nil. A kind from a later version becomes ErrUnknownOutcome,
// because the request may have been executed.
func decodeError(e *pb.ForwardError) error {
	for _, row := range kinds {
		if row.kind == e.GetKind() {
			return &answeredError{is: row.err, text: e.GetMessage()}
		}
	}
	switch c := codes.Code(e.GetCode()); {
	case e.GetKind() == pb.ForwardError_KIND_UNSPECIFIED:
		return &answeredError{text: e.GetMessage()}
	case e.GetKind() == pb.ForwardError_KIND_STATUS && c != codes.OK && c <= codes.Unauthenticated && !timedOut(c):
		return status.Error(c, e.GetMessage())
	}
	return &answeredError{is: primary.ErrUnknownOutcome, text: "forward: the Primary's error can't be read: " + e.String()}
}
