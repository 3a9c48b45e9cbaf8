package s3server

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"syscall"
)

// ResendOnReset returns a transport that sends a request again if the server closed the connection while the body was
// still being written. A server does that when it refuses a request by its header alone, and it is a race within
// net/http whether the answer or the broken pipe is noticed first. A proxy must not turn that into a lost answer.
func ResendOnReset(next http.RoundTripper) http.RoundTripper { return resender{next} }

type resender struct{ next http.RoundTripper }

// maxSends bounds the repetitions. Each one seldom loses the race.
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
		broken := errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
		if !broken || sent == maxSends {
			return resp, err
		}
	}
}
