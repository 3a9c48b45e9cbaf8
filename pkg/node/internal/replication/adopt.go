package replication

import (
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Between two terms, a node that is to be elected can adopt the newer history of a node that can't
// lead. See "Adopting a history" in DESIGN.md.

// errChanged means that a copy has changed while it was being sent.
var errChanged = errors.New("replication: the history has changed meanwhile")

// Offer sends the records of st that a copy with the position held lacks. If st has purged some of
// them, it sends nothing.
func Offer(st *mvcc.Store, held record.Pos, stream peerpb.Peer_CopyRecordsServer) error {
	ctx, state := stream.Context(), st.ElectionState()
	starts, err := st.EpochStarts(ctx)
	if err != nil {
		return err
	}
	agreed, known, err := history{starts: starts, end: state.Tail}.commonWith(held)
	if err != nil || !known {
		return err
	}
	// send checks after each read that the records read so far belong to the history that it named.
	send := func(msg *peerpb.CopyRecordsResponse) error {
		_, logged, logKnown := st.Logged()
		switch {
		case st.ElectionState() != state:
			return errChanged
		case isBehind(agreed.Revision, st.CompactRevision(), logged.Revision, logKnown):
			return errGone
		}
		return stream.Send(msg)
	}
	err = send(&peerpb.CopyRecordsResponse{Agreed: message(agreed), Tail: message(state.Tail)})
	if err == nil {
		err = readMessages(ctx, st, agreed.Revision, state.Tail.Revision, func(recs [][]byte, _ record.Revision) error {
			return send(&peerpb.CopyRecordsResponse{Records: recs})
		})
	}
	if errors.Is(err, errGone) {
		return nil
	}
	return err
}

// Adopt makes st equal to the source's copy, if that has a newer tail. The node must have promised
// epoch, and nothing else may write to st meanwhile. Adopt returns ErrBehind if st must first catch
// up with the object log.
func Adopt(ctx context.Context, st *mvcc.Store, epoch record.Epoch, source peerpb.PeerClient) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for held := st.Tail(); ; {
		request := &peerpb.CopyRecordsRequest{Held: message(held)}
		stream, err := source.CopyRecords(ctx, request, grpc.MaxCallRecvMsgSize(maxMessage))
		if err != nil {
			return err
		}
		first, err := receive(stream)
		if err != nil {
			return err
		}
		agreed, tail := position(first.Agreed), position(first.Tail)
		if !st.Tail().Less(tail) { // an older history may lack writes that this node has acknowledged
			return nil
		}
		err = st.Follow(ctx, epoch, agreed)
		diverged, ok := errors.AsType[*disklog.DivergedError](err)
		switch {
		case err == nil:
			return appendUpTo(ctx, st, epoch, tail, stream)
		case !ok:
			return err
		case diverged.Held == record.Pos{}:
			return ErrBehind
		case !descends(held, diverged.Held):
			return fmt.Errorf("%w: agreement point %v for %v", ErrProtocol, agreed, held)
		}
		held = diverged.Held
	}
}

func appendUpTo(ctx context.Context, st *mvcc.Store, epoch record.Epoch, tail record.Pos, stream peerpb.Peer_CopyRecordsClient) error {
	for st.Tail() != tail {
		msg, err := receive(stream)
		if err != nil {
			return err
		}
		e, err := decode(msg.Records)
		if err != nil {
			return err
		}
		if err := st.AppendFollowed(ctx, epoch, e.recs); err != nil {
			return err
		}
	}
	return nil
}

// receive returns the next message of Offer, which ends early if the records are gone.
func receive(stream peerpb.Peer_CopyRecordsClient) (*peerpb.CopyRecordsResponse, error) {
	msg, err := stream.Recv()
	if errors.Is(err, io.EOF) {
		return nil, ErrBehind
	}
	return msg, err
}
