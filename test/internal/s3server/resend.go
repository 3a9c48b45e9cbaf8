package s3server

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"
)

// ResendOnReset returns a transport that sends a request again if the server closed the connection while the body was
// still being written. A server does that when it refuses a request by its header alone, and it is a race within
// net/http whether the answer or the broken pipe is noticed first. A proxy must not turn that into a lost answer.
func ResendOnReset(next http.RoundTripper) http.RoundTripper { return resender{next} }

type resender struct{ next http.RoundTripper }

// maxSends limits the attempts. A single attempt rarely loses the race.
const maxSends = 20

func (s resender) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return s.next.RoundTrip(r)
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	for sent := 1; ; sent++ {
		again := r.Clone(r.Context())
		again.Body = io.NopCloser(bytes.NewReader(body))
		resp, err := s.next.RoundTrip(again)
		if !broken(err) || sent == maxSends {
			return resp, err
		}
	}
}

func broken(err error) bool {
	return errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
}

// patientConn reports a broken pipe late, so that the server's answer is read first. On a busy machine the pipe would
// otherwise win that race every time.
type patientConn struct{ net.Conn }

func (c patientConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if broken(err) {
		time.Sleep(100 * time.Millisecond)
	}
	return n, err
}
