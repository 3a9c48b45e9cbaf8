package identity

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"
)

// Port is a kind of listener. It determines the minimum TLS version.
type Port int

const (
	// PeerPort is for Netsy's own processes, which all speak TLS 1.3.
	PeerPort Port = iota
	// ClientPort is for etcd clients, some of which support only TLS 1.2.
	ClientPort
)

func (p Port) minVersion() uint16 {
	if p == ClientPort {
		return tls.VersionTLS12
	}
	return tls.VersionTLS13
}

// alpn offers only HTTP/2, which gRPC requires.
var alpn = []string{"h2"}

// ServerTLS returns a server configuration that requires a currently valid client certificate from the cluster's CA.
// Authorizing calls is left to the Authorizer.
//
// Session tickets are disabled, because a resumed session would skip verification against the current CA, and
// connections are few and long-lived.
func (s *Source) ServerTLS(port Port) *tls.Config { return s.serverTLS(port, alpn) }

// serverTLS is like ServerTLS, but offers the given protocols, in order of preference.
func (s *Source) serverTLS(port Port, protocols []string) *tls.Config {
	base := &tls.Config{MinVersion: port.minVersion(), NextProtos: protocols, SessionTicketsDisabled: true}
	cfg := base.Clone()
	// Fail closed: if a copy of cfg loses GetConfigForClient, the empty pool rejects every client.
	cfg.ClientAuth, cfg.ClientCAs = tls.RequireAndVerifyClientCert, x509.NewCertPool()
	cfg.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		m, c := s.current(), base.Clone()
		c.Certificates = []tls.Certificate{m.pair}
		c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, m.pool
		if s.IsSelfSigned() {
			s.requireListed(c)
		} else {
			c.VerifyConnection = func(state tls.ConnectionState) error {
				return checkRevoked(state.VerifiedChains, s.revoked.current().lists)
			}
		}
		return c, nil
	}
	return cfg
}

// ClientTLS returns a client configuration that requires a currently valid server certificate from the cluster's CA,
// with the expected identity. The address isn't checked, so nodes can move and be dialled by IP.
func (s *Source) ClientTLS(want Expect) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: alpn,
		// VerifyConnection replaces the standard verification. It runs on every connection, and would also run on
		// resumed ones if there were a session cache.
		InsecureSkipVerify: true,
		VerifyConnection: func(st tls.ConnectionState) error {
			return s.verifyServer(st.PeerCertificates, want)
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &s.current().pair, nil
		},
	}
}

func (s *Source) verifyServer(chain []*x509.Certificate, want Expect) error {
	var err error
	if s.IsSelfSigned() {
		_, err = s.admit(chain)
	} else {
		err = verifyChain(chain, s.current().pool, x509.ExtKeyUsageServerAuth, time.Now())
	}
	if err != nil {
		return fmt.Errorf("identity: the server's certificate: %w", err)
	}
	id, err := FromCertificate(chain[0])
	if err != nil {
		return fmt.Errorf("identity: the server's certificate: %w", err)
	}
	if err := want.Check(id); err != nil {
		return fmt.Errorf("identity: the server: %w", err)
	}
	return nil
}
