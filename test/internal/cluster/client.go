//go:build linux

package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/load"
)

// Endpoint returns the URL at which clients reach the node.
func (m *Member) Endpoint() string {
	if m.PlainAddr != "" {
		return "http://" + m.PlainAddr
	}
	return "https://" + m.ClientAddr
}

// Endpoints returns the URLs of all nodes.
func (c *Cluster) Endpoints() (urls []string) {
	for _, m := range c.Nodes() {
		urls = append(urls, m.Endpoint())
	}
	return urls
}

// Etcd returns etcd's own client, connected to all nodes. Like every client here, it is closed when the test ends.
func (c *Cluster) Etcd() *clientv3.Client { return c.EtcdAs(c.ClientCerts, c.Endpoints()...) }

// Etcd returns etcd's own client, connected to this node alone.
func (m *Member) Etcd() *clientv3.Client { return m.c.EtcdAs(m.c.ClientCerts, m.Endpoint()) }

// EtcdAs returns etcd's own client with a certificate of the test's choice. The http:// endpoints ignore it.
func (c *Cluster) EtcdAs(certs identity.Files, endpoints ...string) *clientv3.Client {
	c.t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: c.TLS(certs), Logger: zap.NewNop()})
	must(c.t, err)
	c.t.Cleanup(func() { client.Close() })
	return client
}

// Client returns a client of this node that sends each request exactly once, as the checks of a history need it.
// Requests wait until the node is reachable.
func (m *Member) Client() *load.Client { return m.ClientAs(m.c.ClientCerts) }

// ClientAs is [Member.Client] with a certificate of the test's choice.
func (m *Member) ClientAs(certs identity.Files) *load.Client {
	m.c.t.Helper()
	if m.PlainAddr != "" {
		return load.Dial(m.c.t, m.ID, m.PlainAddr, insecure.NewCredentials())
	}
	return load.Dial(m.c.t, m.ID, m.ClientAddr, credentials.NewTLS(m.c.TLS(certs)))
}

// TLS returns the configuration of an ordinary TLS client that presents the certificate and trusts its CA.
func (c *Cluster) TLS(certs identity.Files) *tls.Config {
	c.t.Helper()
	pair, err := tls.LoadX509KeyPair(certs.Cert, certs.Key)
	must(c.t, err)
	ca, err := os.ReadFile(certs.CA)
	must(c.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots}
}
