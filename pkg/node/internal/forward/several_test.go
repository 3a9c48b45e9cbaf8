package forward

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

// Calls that queue up during a send share the next message, if the Primary supports that. Each caller still gets its
// own answer or error.
func TestWaitingCallsShareAMessage(t *testing.T) {
	for _, c := range []struct {
		name   string
		broken bool
		want   []int // requests in each message
	}{
		{"the Primary answers", false, []int{1, 1, 3}},
		{"the stream breaks", true, []int{1, 1, 3}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScriptedStream(1)
				cl := newClient(&scriptedPeer{streams: []*scriptedStream{s}})
				defer cl.Close()
				errs := make([]chan error, 5)
				for i := range errs {
					errs[i] = make(chan error, 1)
					go func() { errs[i] <- asking(t.Context(), cl, true, i) }()
					synctest.Wait()
				}
				close(s.release)
				synctest.Wait()
				var got []int
				all := &pb.ForwardResponse{}
				for _, msg := range s.requests() {
					got = append(got, 1+len(msg.More))
					for _, req := range append([]*pb.ForwardRequest{msg}, msg.More...) {
						all.More = append(all.More, answerTo(t, req))
					}
				}
				if !slices.Equal(got, c.want) {
					t.Fatalf("messages of %v requests, want %v", got, c.want)
				}
				var want error
				if c.broken {
					want = primary.ErrUnknownOutcome
					close(s.broken)
				} else {
					all.Id, all.Answer, all.More = all.More[0].Id, all.More[0].Answer, all.More[1:]
					s.answers <- all
				}
				for i := range errs {
					if err := <-errs[i]; !errors.Is(err, want) {
						t.Errorf("call %d: %v, want %v", i, err, want)
					}
				}
			})
		})
	}
}

// sentAnswers records the ids in each sent message.
type sentAnswers struct {
	pb.Peer_ForwardServer
	ids [][]uint64
}

func (s *sentAnswers) Send(a *pb.ForwardResponse) error {
	ids := []uint64{a.Id}
	for _, m := range a.More {
		ids = append(ids, m.Id)
	}
	s.ids = append(s.ids, ids)
	return nil
}

// Queued answers share a message up to the size limit.
func TestWaitingAnswersShareAMessage(t *testing.T) {
	for _, c := range []struct {
		sizes []int
		want  string
	}{
		{[]int{1, 1, 1}, "[[1 2 3]]"},
		{[]int{1, maxMerged, 1, 1}, "[[1] [2] [3 4]]"},
		{[]int{1, 1, maxMerged}, "[[1 2] [3]]"},
		{[]int{maxMerged / 2, maxMerged / 3, maxMerged / 2}, "[[1 2] [3]]"},
	} {
		answers := make(chan *pb.ForwardResponse, len(c.sizes))
		for i, n := range c.sizes {
			answers <- &pb.ForwardResponse{Id: uint64(i + 1), Answer: &pb.ForwardResponse_Response{Response: make([]byte, n)}}
		}
		close(answers)
		s := &sentAnswers{}
		if err := sendAnswers(s, answers, new(atomic.Int32)); err != nil || fmt.Sprint(s.ids) != c.want {
			t.Errorf("answers of %v bytes went as %v, want %s (%v)", c.sizes, s.ids, c.want, err)
		}
	}
}

// The requests of one message run concurrently.
func TestSeveralOverTheWire(t *testing.T) {
	s := serveAt(t, "127.0.0.1:0", withPrimary(&fakePrimary{}))
	stream, err := dialPeer(t, s.addr).Forward(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	msg := &pb.ForwardRequest{Id: 1, Request: &pb.ForwardRequest_LeaseTtl{LeaseTtl: 1}}
	for i := range int64(9) {
		msg.More = append(msg.More, &pb.ForwardRequest{Id: uint64(i + 2), Request: &pb.ForwardRequest_LeaseTtl{LeaseTtl: i + 2}})
	}
	if err := stream.Send(msg); err != nil {
		t.Fatal(err)
	}
	seen := map[uint64]bool{}
	for len(seen) < 10 {
		first, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range append(first.More, first) {
			if seen[a.Id] || a.GetLease().GetId() != int64(a.Id) {
				t.Fatalf("got %v, want one lease for each request", a)
			}
			seen[a.Id] = true
		}
	}
}
