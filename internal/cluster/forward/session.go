package forward

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// openTimeout bounds the wait for the Primary's first word on a new stream. It is
// shorter than any client's patience, so that callers can go to another Primary.
const openTimeout = 3 * time.Second

// A closed client still hears answers for a while, so that their outcome is known. That holds up following the next Primary.
const (
	lingerFor       = 100 * time.Millisecond // the Primary may be gone
	lingerAfterTerm = time.Second            // the Primary has announced the end of its term, so its answers are on their way
)

// severalKey is in the metadata by which each side says, as the stream opens, that it takes several
// requests or answers in a message. Versions that don't are sent one at a time.
const severalKey = "netsy-forward-several"

type stream = grpc.BidiStreamingClient[pb.ForwardRequest, pb.ForwardResponse]

// session is one stream, from its opening until it breaks. One goroutine sends and one
// receives; they share only waiting and heard.
type session struct {
	stream  stream
	cancel  context.CancelFunc // ends the stream
	seq     uint64             // of the last request
	several bool               // the Primary takes several requests in a message
	heard   chan struct{}      // of capacity 1; signalled after each message of answers

	mu      sync.Mutex
	waiting map[uint64]*call // handed to the stream and not answered
}

var (
	errNotOpened  = errors.New("forward: the stream ended before the Primary took it")
	errNotInTime  = fmt.Errorf("forward: the Primary did not take the stream within %v", openTimeout)
	errUnasked    = errors.New("forward: the Primary answered what was not asked")
	errNoResponse = errors.New("forward: the Primary ended the stream")
)

// open opens a stream and waits until the Primary has taken it: what breaks before
// that is certain not to have carried anything. Once it is open, ctx has no power over it.
func open(ctx context.Context, peer pb.PeerClient) (*session, error) {
	closing := ctx
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(closing))
	hold := context.AfterFunc(closing, func() { cancel(errClosed) })
	defer hold()
	t := time.AfterFunc(openTimeout, func() { cancel(errNotInTime) })
	defer t.Stop()
	s, err := peer.Forward(metadata.AppendToOutgoingContext(ctx, severalKey, "1"))
	var header metadata.MD
	if err == nil {
		header, err = taken(s)
	}
	if err == nil && !t.Stop() {
		err = errNotInTime
	}
	if err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
		cancel(err)
		return nil, err
	}
	return &session{
		stream: s, cancel: func() { cancel(nil) }, several: len(header.Get(severalKey)) > 0,
		heard: make(chan struct{}, 1), waiting: map[uint64]*call{},
	}, nil
}

// taken waits for the header that Serve sends first. gRPC returns neither header nor
// error for a stream that was refused.
func taken(s stream) (metadata.MD, error) {
	header, err := s.Header()
	if err != nil || header != nil {
		return header, err
	}
	if _, err := s.Recv(); err != nil {
		return nil, err
	}
	return nil, errNotOpened
}

// run sends first and then what is in queue, until the stream breaks or ctx ends; it says
// why. When ctx ends, it still hears answers, but not for long. Everything handed to the
// stream has then been answered, one way or the other.
func (s *session) run(ctx context.Context, first *call, queue <-chan *call) error {
	broken := make(chan struct{})
	var received error
	go func() { // ends with the stream, and is waited for below
		defer close(broken)
		received = s.receive()
	}()
	defer context.AfterFunc(ctx, func() { // whatever hangs
		d := lingerFor
		if errors.Is(context.Cause(ctx), errTermOver) {
			d = lingerAfterTerm
		}
		time.AfterFunc(d, s.cancel)
	})()
	err := s.send(ctx, first, queue, broken)
	if errors.Is(err, errClosed) {
		s.linger(broken)
	}
	s.cancel()
	<-broken
	if err == nil || errors.Is(received, errUnasked) {
		err = received
	}
	for _, k := range s.waiting {
		k.fail(true, err)
	}
	return err
}

// linger waits for the missing answers, or until broken is closed. It leaves the stream open in both directions: a stopping
// Primary exits when its streams have ended, and gRPC then discards the answers that it has not sent yet.
func (s *session) linger(broken <-chan struct{}) {
	for s.awaits() {
		select {
		case <-s.heard:
		case <-broken:
			return
		}
	}
}

// send returns nil when broken is closed, errClosed when ctx ends, and otherwise why
// sending failed.
func (s *session) send(ctx context.Context, k *call, queue <-chan *call, broken <-chan struct{}) error {
	for {
		if err := s.hand(k, queue); err != nil {
			return err
		}
		select {
		case <-broken:
			return nil
		case <-ctx.Done():
			return errClosed
		case k = <-queue:
		}
		select { // what comes after the end was never sent, and is spared the doubt
		case <-broken:
			k.fail(false, errNoResponse)
			return nil
		case <-ctx.Done():
			k.fail(false, errClosed)
			return errClosed
		default:
		}
	}
}

// hand hands k to the stream, and what waits behind it, as much as fits into a message. It leaves out
// what nobody waits for any more.
func (s *session) hand(k *call, queue <-chan *call) error {
	if s.several {
		runtime.Gosched() // who is about to queue a request does so first: the answers of a batch come together, and so do the next requests
	}
	var msg *pb.ForwardRequest
	for size := 0; k != nil; k = s.another(queue, size) {
		if k.ctx.Err() != nil {
			continue
		}
		s.seq++
		k.req.Id, k.req.TimeoutNanos = s.seq, int64(k.timeout(time.Now()))
		s.mu.Lock()
		s.waiting[s.seq] = k // before it can be answered, and before handing it over can fail
		s.mu.Unlock()
		size += proto.Size(k.req)
		if msg == nil {
			msg = k.req
		} else {
			msg.More = append(msg.More, k.req)
		}
	}
	if msg == nil {
		return nil
	}
	return s.stream.Send(msg)
}

// another is a call that can share a message with size bytes of others; nil: there is none.
func (s *session) another(queue <-chan *call, size int) *call {
	if !s.several || size >= maxMerged {
		return nil
	}
	select {
	case k := <-queue:
		return k
	default:
		return nil
	}
}

// receive hands answers to those who wait, until the stream ends. Askers that have
// gone stay in waiting until their answer comes, so an answer that nobody waits for is
// one to a question that was never asked.
func (s *session) receive() error {
	for {
		resp, err := s.stream.Recv()
		if err != nil {
			return err
		}
		if err := s.answered(resp); err != nil {
			return err
		}
		for _, a := range resp.More {
			if err := s.answered(a); err != nil {
				return err
			}
		}
		select {
		case s.heard <- struct{}{}:
		default:
		}
	}
}

func (s *session) answered(a *pb.ForwardResponse) error {
	k := s.take(a.Id)
	if k == nil {
		s.cancel()
		return fmt.Errorf("%w: id %d", errUnasked, a.Id)
	}
	k.answer(a)
	return nil
}

// awaits says whether anything handed to the stream has no answer yet.
func (s *session) awaits() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.waiting) > 0
}

func (s *session) take(id uint64) *call {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.waiting[id]
	delete(s.waiting, id)
	return k
}
