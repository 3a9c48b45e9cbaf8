// Package remote connects to a running etcd. It uses gRPC directly, so that a caller can address
// single members, and tell why one doesn't answer.
package remote

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"os"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/netsy-io/netsy/pkg/identity"
)

// Config has the settings of etcdctl with the same names.
type Config struct {
	Endpoints         []string
	CACert, Cert, Key string // files
	User, Password    string
}

// PasswordVariable supplies the password if --user has none, as it does for etcdctl.
const PasswordVariable = "ETCDCTL_PASSWORD"

// SetUser takes the value of etcdctl's --user, which may be empty.
func (c *Config) SetUser(flag string) error {
	var given bool
	c.User, c.Password, given = strings.Cut(flag, ":")
	if !given {
		c.Password, given = os.LookupEnv(PasswordVariable)
	}
	if c.User != "" && !given {
		return fmt.Errorf("--user wants NAME:PASSWORD, or the password in %s", PasswordVariable)
	}
	return nil
}

// Check reports a wrong URL, or an unusable certificate, without contacting a server.
func (c Config) Check() error {
	for _, endpoint := range c.Endpoints {
		u, err := parseURL(endpoint)
		if err != nil {
			return err
		}
		if _, err := c.credentials(u); err != nil {
			return err
		}
	}
	return nil
}

// Dial returns a connection to one server, which is opened on first use. It doesn't log in.
func (c Config) Dial(endpoint string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	u, err := parseURL(endpoint)
	if err != nil {
		return nil, err
	}
	creds, err := c.credentials(u)
	if err != nil {
		return nil, err
	}
	if u.Scheme != "unix" {
		endpoint = "passthrough:///" + u.Host
	}
	return grpc.NewClient(endpoint, append(options, grpc.WithTransportCredentials(creds), grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))...)
}

func parseURL(endpoint string) (*url.URL, error) {
	u, err := url.Parse(endpoint)
	switch {
	case err != nil || u.Host == "" && u.Scheme != "unix":
		return nil, fmt.Errorf("the endpoint must be the URL of one server, as https://old:2379, not %q", endpoint)
	case u.Scheme == "unix":
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, fmt.Errorf("the endpoint must be a URL with https, http or unix, not %q", endpoint)
	case u.Port() == "":
		u.Host = net.JoinHostPort(u.Hostname(), "2379")
	}
	return u, nil
}

func (c Config) credentials(u *url.URL) (credentials.TransportCredentials, error) {
	if u.Scheme == "http" && (c.CACert != "" || c.Cert != "") {
		return nil, fmt.Errorf("%s has no TLS, so --cacert and --cert do nothing: write https", u)
	}
	if u.Scheme != "https" {
		return insecure.NewCredentials(), nil
	}
	config := &tls.Config{}
	if c.CACert != "" {
		cas, err := identity.ReadCertificates(c.CACert)
		if err != nil {
			return nil, fmt.Errorf("--cacert: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		for _, ca := range cas {
			config.RootCAs.AddCert(ca)
		}
	}
	if (c.Cert == "") != (c.Key == "") {
		return nil, errors.New("--cert and --key go together")
	}
	if c.Cert != "" {
		pair, err := identity.ReadPair(c.Cert, c.Key)
		if err != nil {
			return nil, fmt.Errorf("--cert, --key: %w", err)
		}
		config.GetClientCertificate = func(wanted *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			current, err := identity.ReadPair(c.Cert, c.Key) // a follower outlives its certificate
			if err != nil {
				current = pair
			}
			if wanted.SupportsCertificate(&current) != nil {
				return new(tls.Certificate), nil
			}
			return &current, nil
		}
	}
	return credentials.NewTLS(config), nil
}
