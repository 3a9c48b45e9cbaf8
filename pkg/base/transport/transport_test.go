package transport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

// pipes is a listener without a network, so that tests can use fake time.
type pipes struct {
	net.Listener
	conns chan net.Conn
	dials atomic.Int32
}

func (p *pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p *pipes) Close() error   { close(p.conns); return nil }
func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

func serve(t *testing.T, h http.HandlerFunc) (*Transport, *pipes) {
	p, server := &pipes{conns: make(chan net.Conn)}, &http.Server{Handler: h}
	go func() { _ = server.Serve(p) }()
	tr := &Transport{Dial: func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		p.dials.Add(1)
		p.conns <- far
		return near, nil
	}}
	t.Cleanup(func() {
		tr.CloseIdleConnections()
		_ = server.Close()
		time.Sleep(time.Hour) // let the handlers end
	})
	return tr, p
}

// put sends size bytes, and reads the whole response.
func put(ctx context.Context, rt http.RoundTripper, url string, size int) error {
	r, _ := http.NewRequestWithContext(ctx, http.MethodPut, url, bytes.NewReader(make([]byte, size)))
	resp, err := rt.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

func TestProgress(t *testing.T) {
	const size, step = 1 << 20, 32 << 10
	answerAfter := func(d time.Duration) http.HandlerFunc {
		return func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			time.Sleep(d)
		}
	}
	drip := func(pauses ...time.Duration) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			for _, d := range pauses {
				_, _ = w.Write([]byte{0})
				w.(http.Flusher).Flush()
				time.Sleep(d * time.Second)
			}
		}
	}
	for name, c := range map[string]struct {
		size    int
		work    time.Duration
		handler http.HandlerFunc
		want    *StallError
	}{
		"slow upload": {size: size, handler: func(_ http.ResponseWriter, r *http.Request) {
			for range size / step {
				time.Sleep(4 * time.Second)
				_, _ = io.CopyN(io.Discard, r.Body, step)
			}
		}},
		"stalled upload": {size: size, want: &StallError{DefaultTimeout, true},
			handler: func(http.ResponseWriter, *http.Request) { time.Sleep(time.Minute) }},
		"no answer":               {handler: answerAfter(time.Minute), want: &StallError{For: DefaultTimeout}},
		"upload behind a proxy":   {size: size, handler: answerAfter(17 * time.Second)},
		"no answer to an upload":  {size: size, handler: answerAfter(time.Minute), want: &StallError{For: 18 * time.Second}},
		"server that has to work": {work: time.Minute, handler: answerAfter(time.Minute)},
		"work after the headers":  {work: time.Minute, handler: drip(60, 60)},
		"stall after the headers": {work: time.Minute, handler: drip(71), want: &StallError{For: 70 * time.Second}},
		"slow download":           {handler: drip(9, 9, 9, 9)},
		"stalled download":        {handler: drip(9, 11), want: &StallError{For: DefaultTimeout}},
	} {
		synctest.Test(t, func(t *testing.T) {
			tr, _ := serve(t, c.handler)
			err := put((&Exchange{Work: c.work}).Attach(t.Context()), tr, "http://bucket/k", c.size)
			got, _ := errors.AsType[*StallError](err)
			if c.want == nil && err != nil || c.want != nil && (got == nil || *got != *c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		})
	}
}

func TestResumingNeedsProgress(t *testing.T) {
	for piece, want := range map[string]int32{"": maxBreaks, "x": 10} {
		synctest.Test(t, func(t *testing.T) {
			tr, p := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Length", "100")
				_, _ = io.WriteString(w, piece)
			})
			ctx := new(Exchange).Attach(t.Context())
			for range 10 {
				err := put(ctx, tr, "http://bucket/k", 0)
				if !errors.Is(err, io.ErrUnexpectedEOF) {
					t.Errorf("pieces of %q: got %v, want a truncated response", piece, err)
				}
			}
			if got := p.dials.Load(); got != want {
				t.Errorf("pieces of %q: %d requests were sent, want %d", piece, got, want)
			}
		})
	}
}

func TestSlowReaderIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, _ := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 1<<20)) })
		resp, err := (&http.Client{Transport: tr}).Get("http://bucket/k")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		time.Sleep(time.Hour)
		if n, err := io.Copy(io.Discard, resp.Body); n != 1<<20 || err != nil {
			t.Errorf("read %d bytes, %v, want the whole body", n, err)
		}
	})
}

func TestRepeatTakesNewConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, p := serve(t, func(http.ResponseWriter, *http.Request) {})
		for i, c := range []struct {
			ctx   context.Context
			dials int32
		}{{t.Context(), 1}, {t.Context(), 1}, {Repeat(t.Context()), 2}, {t.Context(), 2}} {
			if err := put(c.ctx, tr, "http://bucket/k", 0); err != nil || p.dials.Load() != c.dials {
				t.Errorf("request %d: %v after %d dials, want %d", i, err, p.dials.Load(), c.dials)
			}
			synctest.Wait()
		}
	})
}

// TestSocketBufferHidesNoStall sends a body that fits into the sender's buffer, but not into the
// receiver's.
func TestSocketBufferHidesNoStall(t *testing.T) {
	testutil.RealTime(t)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells what is unacknowledged")
	}
	release := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	defer server.Close()
	defer close(release)
	err := put(t.Context(), &Transport{Timeout: 500 * time.Millisecond}, server.URL, 1<<20)
	if stall, ok := errors.AsType[*StallError](err); !ok || !stall.Sending {
		t.Errorf("got %v, want a stall while sending", err)
	}
}

func TestEachListenerGetsTheDate(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		said := time.Date(2031, 2, 3, 4, 5, 6, 0, time.UTC)
		tr, _ := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Date", said.Format(http.TimeFormat)) })
		var caller, wrapper time.Time
		ctx := OnDate(OnDate(t.Context(), func(date time.Time) { caller = date }), func(date time.Time) { wrapper = date })
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://bucket/", nil)
		testutil.Must(t, err)
		resp, err := tr.RoundTrip(req)
		testutil.Must(t, err)
		testutil.Must(t, resp.Body.Close())
		testutil.Equal(t, "the caller's date", caller, said)
		testutil.Equal(t, "the wrapper's date", wrapper, said)
	})
}
