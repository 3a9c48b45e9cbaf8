package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
)

// Presence is the result of probing an address with a TLS handshake.
type Presence int

const (
	Absent   Presence = iota // there was no handshake, or it was with a different process
	Trusted                  // the process is running, and each side accepts the other's certificate
	Stranger                 // the process is running, but one side doesn't trust the other's CA
	Refused                  // the process is running, but the handshake fails for another reason, such as expiry
)

// Probe checks whether a process with the expected identity is listening at address. Unlike a request, it can
// distinguish a process with a different CA from a process that is down. It relies on the name in an unverified
// certificate for this purpose only.
func (s *Source) Probe(ctx context.Context, address string, want Expect) Presence {
	var (
		named   bool
		refusal error // the result of verifying the server's certificate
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
		// In TLS 1.3, the client learns only after the handshake whether the server has accepted its certificate, so
		// read one byte. A server that has accepted it sends an HTTP/2 SETTINGS frame.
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
