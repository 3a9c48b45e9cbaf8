package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
)

// Presence says who listens at an address, as far as a TLS handshake shows it.
type Presence int

const (
	Absent   Presence = iota // nobody completes a handshake, or not the process that is looked for
	Trusted                  // it is there, and each side accepts the other's certificate
	Stranger                 // it is there, and one side doesn't know the other's CA
	Refused                  // it is there, and the handshake fails for another reason, such as an expired certificate
)

// Probe finds out whether the process that want describes lives at address. Unlike a request, it can tell a process
// with another CA from one that is down. The name in an unverified certificate is believed only for that.
func (s *Source) Probe(ctx context.Context, address string, want Expect) Presence {
	var (
		named   bool
		refusal error // ours
	)
	cfg := s.ClientTLS(want)
	cfg.VerifyConnection = func(st tls.ConnectionState) error {
		if len(st.PeerCertificates) > 0 {
			id, err := FromCertificate(st.PeerCertificates[0])
			named = err == nil && want.Check(id) == nil
		}
		refusal = s.verifyServer(st.PeerCertificates, want)
		return refusal
	}
	conn, err := (&tls.Dialer{Config: cfg}).DialContext(ctx, "tcp", address)
	if err == nil {
		// In TLS 1.3 the server's refusal comes after the handshake. A server that accepts sends HTTP/2's settings.
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		_, err = conn.Read(make([]byte, 1))
		stop()
		conn.Close()
	}
	switch {
	case !named:
		return Absent
	case err == nil:
		return Trusted
	case errors.As(refusal, new(x509.UnknownAuthorityError)), isUnknownCAAlert(err):
		return Stranger
	}
	return Refused
}

// isUnknownCAAlert reports whether the other side sent TLS's alert unknown_ca, for which crypto/tls exports no type.
func isUnknownCAAlert(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error" && strings.Contains(op.Err.Error(), "unknown certificate authority")
}
