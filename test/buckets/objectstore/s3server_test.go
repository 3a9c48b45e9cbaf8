package objectstoretest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore/s3"
	"github.com/netsy-io/netsy/test/internal/s3server"
)

// gateway is a running S3 server behind a proxy.
type gateway struct {
	*proxy
	server *s3server.Server
}

func startS3(t *testing.T) *gateway { return proxyTo(t, s3server.Start(t)) }

func proxyTo(t *testing.T, server *s3server.Server) *gateway {
	return &gateway{proxy: newProxyVia(t, server.URL(), server.Transport), server: server}
}

func (g *gateway) config() s3.Config { return s3server.Config(g.URL) }

func (g *gateway) open(t *testing.T, cfg s3.Config) *s3.Store {
	t.Helper()
	s, err := s3.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// reached checks that requests reached the real server, by its Server header and by the object's file.
func (g *gateway) reached(t *testing.T, key string) {
	t.Helper()
	g.mu.Lock()
	servers := g.servers
	g.mu.Unlock()
	if len(servers) == 0 || !strings.EqualFold(servers[len(servers)-1], g.server.Name) {
		t.Fatalf("the answers came from %q, not from %s", servers, g.server.Name)
	}
	if _, err := os.Stat(filepath.Join(g.server.Dir, key)); err != nil {
		t.Fatalf("the object isn't in the directory of %s: %v", g.server.Name, err)
	}
}
