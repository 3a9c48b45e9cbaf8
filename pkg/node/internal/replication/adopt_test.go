package replication

import (
	"context"
	"errors"
	"io"
	"testing"

	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// offering is a client of a node's Offer. If it has a function onSend, that runs after each message.
type offering struct {
	peerpb.PeerClient
	source *node
	onSend func()
}

func (o offering) CopyRecords(ctx context.Context, q *peerpb.CopyRecordsRequest, _ ...grpc.CallOption) (peerpb.Peer_CopyRecordsClient, error) {
	sent := &offerSender{ctx: ctx, onSend: o.onSend}
	err := Offer(o.source.st, position(q.Held), sent)
	return &offerReceiver{msgs: sent.msgs, err: err}, nil
}

type offerSender struct {
	grpc.ServerStream
	ctx    context.Context
	onSend func()
	msgs   []*peerpb.CopyRecordsResponse
}

func (s *offerSender) Context() context.Context { return s.ctx }

func (s *offerSender) Send(msg *peerpb.CopyRecordsResponse) error {
	if s.msgs = append(s.msgs, msg); s.onSend != nil {
		s.onSend()
	}
	return nil
}

type offerReceiver struct {
	grpc.ClientStream
	msgs []*peerpb.CopyRecordsResponse
	err  error
}

func (r *offerReceiver) Recv() (msg *peerpb.CopyRecordsResponse, _ error) {
	switch {
	case len(r.msgs) > 0:
		msg, r.msgs = r.msgs[0], r.msgs[1:]
		return msg, nil
	case r.err != nil:
		return nil, r.err
	}
	return nil, io.EOF
}

// withHistory returns a node whose revisions have the given epochs, and are not published.
func withHistory(t *testing.T, epochs ...record.Epoch) *node {
	n, last := newNode(t, "n"), record.Epoch(0)
	for i, e := range epochs {
		rev := record.Revision(i + 1)
		r := record.Record{Revision: rev, Epoch: e, Key: []byte{byte(rev)}, Created: true, CreateRevision: rev, Version: 1}
		if e != last {
			r = record.EpochStart(rev, e, "p", record.KeyState{}, testNow)
		}
		n.store([]record.Record{r})
		last = e
	}
	return n
}

// Of any two copies, the one with the older tail becomes the other, and the other stays as it is.
func TestAdopt(t *testing.T) {
	testutil.Heavy(t)
	histories := [][]record.Epoch{
		{}, {1}, {1, 1, 1, 1, 1}, {1, 1, 2}, {1, 1, 2, 2, 4, 4}, {1, 1, 1, 3}, {1, 1, 1, 3, 3, 3, 5},
	}
	for _, own := range histories {
		for _, other := range histories[1:] {
			n, source, want := withHistory(t, own...), withHistory(t, other...), own
			if n.st.Tail().Less(source.st.Tail()) {
				want = other
			}
			if err := Adopt(t.Context(), n.st, 9, offering{source: source}); err != nil {
				t.Fatalf("%v adopting %v: %v", own, other, err)
			}
			sameCopy(t, n, withHistory(t, want...))
		}
	}
}

func TestAdoptionEndsWithALaterPromise(t *testing.T) {
	n, source := withHistory(t, 1), withHistory(t, 1, 1, 1)
	promise := func(on *node) func() {
		return func() { _, _ = on.st.Promise(t.Context(), 10) }
	}
	if err := Adopt(t.Context(), n.st, 9, offering{source: source, onSend: promise(source)}); !errors.Is(err, errChanged) {
		t.Errorf("with a source that has changed: %v, want %v", err, errChanged)
	}
	err := Adopt(t.Context(), n.st, 9, offering{source: source, onSend: promise(n)})
	if !errors.As(err, new(*disklog.PromisedError)) || n.st.Tail().Revision != 1 {
		t.Errorf("after a later promise, the copy ends at %v, want revision 1: %v", n.st.Tail(), err)
	}
}
