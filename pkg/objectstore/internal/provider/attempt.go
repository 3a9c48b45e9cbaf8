// Package provider holds the code that the S3, GCS and Azure stores share: request deadlines, error causes, and
// credentials read from files.
package provider

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// ErrTimeout is the cause of a request that got no answer within its timeout.
var ErrTimeout = errors.New("no answer within the request timeout")

// slowest is the minimum upload throughput, in bytes per second. Slower uploads time out.
const slowest = 1 << 20

// Timeout returns how long a request may take, given the size of its body in bytes.
func Timeout(base time.Duration, size int64) time.Duration {
	return base + time.Duration(size/slowest)*time.Second
}

// ListTimeout is how long a page of a listing may take. A store may have to skip very many deleted versions.
func ListTimeout(base time.Duration) time.Duration { return 3 * base }

// Attempt tracks one request. The caller must either call Close, or call Body and close the result.
type Attempt struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	timer   *time.Timer
	timeout time.Duration
	sent    atomic.Bool
}

// Begin starts a request's timeout. Send the request with the Attempt's Context.
func Begin(ctx context.Context, timeout time.Duration) *Attempt {
	a := &Attempt{timeout: timeout}
	ctx, a.cancel = context.WithCancelCause(ctx)
	a.ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		// From this point the request may have been sent. Dialling, proxy setup and the TLS handshake are complete.
		GotConn: func(httptrace.GotConnInfo) { a.sent.Store(true) },
	})
	a.timer = time.AfterFunc(timeout, func() { a.cancel(fmt.Errorf("%w of %v", ErrTimeout, timeout)) })
	return a
}

// Context returns the context to send the request with.
func (a *Attempt) Context() context.Context { return a.ctx }

// Renew restarts the timeout. A listing calls it as it advances, so that the timeout applies to each page.
func (a *Attempt) Renew() { a.timer.Reset(a.timeout) }

// Close ends the request.
func (a *Attempt) Close() {
	a.timer.Stop()
	a.cancel(nil)
}

// Unanswered returns the error kind for a request that got no complete response.
func (a *Attempt) Unanswered(write bool) error {
	if write && a.sent.Load() {
		return objectstore.ErrUnknownOutcome
	}
	return objectstore.ErrUnavailable
}

// Explain wraps err with the cause of the request's cancellation, if any.
func (a *Attempt) Explain(err error) error {
	if cause := context.Cause(a.ctx); cause != nil && err != nil && !errors.Is(err, cause) {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return err
}

// Body wraps a response body. The timeout then applies to each Read, so a stalled server times out but a slow reader
// doesn't.
func (a *Attempt) Body(key string, body io.ReadCloser) io.ReadCloser {
	a.timer.Stop()
	return &answerBody{a: a, key: key, body: body}
}

type answerBody struct {
	a    *Attempt
	key  string
	body io.ReadCloser
}

func (b *answerBody) Read(p []byte) (int, error) {
	b.a.timer.Reset(b.a.timeout)
	n, err := b.body.Read(p)
	b.a.timer.Stop()
	if err != nil && err != io.EOF {
		err = &objectstore.Error{Kind: objectstore.ErrUnavailable, Op: "get", Key: b.key, Err: b.a.Explain(err)}
	}
	return n, err
}

func (b *answerBody) Close() error {
	defer b.a.Close()
	return b.body.Close()
}
