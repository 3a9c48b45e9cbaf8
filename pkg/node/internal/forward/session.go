package forward

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// openTimeout bounds the wait for the Primary's header on a new stream. It is shorter than clients' timeouts, so that
// callers can try another Primary.
const openTimeout = 3 * time.Second

// A closed client keeps receiving for a short time, so that fewer writes end with an unknown outcome. This delays
// following the next Primary.
const (
	lingerFor       = 100 * time.Millisecond // the default, kept short because the Primary may be dead
	lingerAfterTerm = time.Second            // the Primary has announced the end of its term, so its answers are on their way
)

type stream = grpc.BidiStreamingClient[pb.ForwardRequest, pb.ForwardResponse]

// session holds the state of one stream, from its opening until it breaks. One goroutine sends and another receives.
// They share only the fields waiting and heard.
type session struct {
	stream stream
	cancel context.CancelFunc // ends the stream
	seq    uint64             // id of the last request
	heard  chan struct{}      // signalled after each message of answers; capacity 1

	// concurrent is set if the last request overlapped with another request. Only then does the sender call
	// runtime.Gosched to collect more requests, because that call has the cost of waking a thread.
	concurrent bool

	mu      sync.Mutex
	waiting map[uint64]*call // calls that were passed to the stream and have no answer yet, by id
}

var (
	errNotOpened  = errors.New("forward: the stream ended before the Primary accepted it")
	errNotInTime  = fmt.Errorf("forward: the Primary did not accept the stream within %v", openTimeout)
	errUnasked    = errors.New("forward: the Primary answered an unknown request")
	errNoResponse = errors.New("forward: the Primary ended the stream")
)

// open opens a stream and waits until the Primary has accepted it, so a failure here means that no request was sent.
// ctx applies only to opening.
func open(ctx context.Context, peer pb.PeerClient) (*session, error) {
	closing := ctx
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(closing))
	hold := context.AfterFunc(closing, func() { cancel(errClosed) })
	defer hold()
	t := time.AfterFunc(openTimeout, func() { cancel(errNotInTime) })
	defer t.Stop()
	s, err := peer.Forward(ctx)
	if err == nil {
		err = awaitHeader(s)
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
		stream: s, cancel: func() { cancel(nil) }, heard: make(chan struct{}, 1), waiting: map[uint64]*call{},
	}, nil
}

// awaitHeader waits for the header that Serve sends first. gRPC returns neither header nor error for a stream that was
// refused.
func awaitHeader(s stream) error {
	if header, err := s.Header(); err != nil || header != nil {
		return err
	}
	if _, err := s.Recv(); err != nil {
		return err
	}
	return errNotOpened
}

// run sends the given call and then the queued calls, until the stream breaks or ctx ends, and returns the reason why
// it stopped. After ctx ends it keeps receiving briefly. When it returns, every call passed to the stream has been
// answered or failed.
func (s *session) run(ctx context.Context, first *call, queue <-chan *call) error {
	broken := make(chan struct{})
	var received error
	go func() { // this goroutine exits with the stream, and run waits for it below
		defer close(broken)
		received = s.receive()
	}()
	defer context.AfterFunc(ctx, func() { // limits the time spent in s.linger or in a blocked Send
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

// linger waits until all outstanding answers have arrived, or the given channel is closed. It leaves the stream open in
// both directions: a stopping Primary exits when its streams have ended, and gRPC then discards the answers that it has
// not sent yet.
func (s *session) linger(broken <-chan struct{}) {
	for s.awaits() {
		select {
		case <-s.heard:
		case <-broken:
			return
		}
	}
}

// send sends the call k and then the queued calls. It returns nil when the channel broken is closed, errClosed when ctx
// ends, and otherwise the error from sending.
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
		select { // don't send once the session has ended, because that would make this call's outcome unknown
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

// hand sends k, and as many queued calls as fit into the message. It skips cancelled calls.
func (s *session) hand(k *call, queue <-chan *call) error {
	if s.concurrent {
		runtime.Gosched() // clients that were answered together write again together, so let them queue their requests
	}
	var msg *pb.ForwardRequest
	for size := 0; k != nil; k = s.another(queue, size) {
		if k.ctx.Err() != nil {
			continue
		}
		s.seq++
		k.req.Id, k.req.TimeoutNanos = s.seq, int64(k.timeout(time.Now()))
		s.mu.Lock()
		s.waiting[s.seq] = k // register the call first, because it may be answered or fail as soon as it is sent
		s.concurrent = len(s.waiting) > 1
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

// another returns the next queued call, if a message of the given size has room for more calls. Otherwise it returns
// nil.
func (s *session) another(queue <-chan *call, size int) *call {
	if size >= maxMerged {
		return nil
	}
	select {
	case k := <-queue:
		return k
	default:
		return nil
	}
}

// receive delivers answers until the stream ends. Cancelled calls stay in s.waiting until their answer arrives, so an
// unknown id is always a protocol error.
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

// awaits reports whether any sent call is still unanswered.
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
