package objectstoretest

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
)

// TestHungRequest checks that an operation succeeds even if its first request hangs without a timeout.
func TestHungRequest(t *testing.T) {
	t.Run("S3", func(t *testing.T) {
		g := startS3(t)
		cfg := g.config()
		cfg.Timeout = time.Hour
		hungRequests(t, g.open(t, cfg), g.proxy)
	})
	t.Run("GCS", func(t *testing.T) {
		g := startFakeGCS(t)
		cfg := g.config()
		cfg.Timeout = time.Hour
		hungRequests(t, g.open(t, cfg), g.proxy)
	})
	t.Run("Azure", func(t *testing.T) {
		a := startAzurite(t)
		cfg := a.config()
		cfg.Timeout = time.Hour
		hungRequests(t, a.open(t, cfg), a.proxy)
	})
}

func hungRequests(t *testing.T, s objectstore.Store, p *proxy) {
	var hang atomic.Bool
	p.misbehave(func(w http.ResponseWriter, r *http.Request, forward http.HandlerFunc) {
		if !hang.Swap(false) {
			forward(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	hang.Store(true)
	if _, err := s.Put(ctx, "k", []byte("v"), objectstore.IfAbsent()); err != nil {
		t.Fatal(err)
	}
	hang.Store(true)
	if body, _, err := objectstore.ReadAll(ctx, s, "k", 10); string(body) != "v" || err != nil {
		t.Errorf("get: %q, %v", body, err)
	}
	hang.Store(true)
	if info, err := s.Stat(ctx, "k"); info.Size != 1 || err != nil {
		t.Errorf("stat: %+v, %v", info, err)
	}
	hang.Store(true)
	if page, err := s.List(ctx, "", "", 0); len(page.Objects) != 1 || err != nil {
		t.Errorf("list: %+v, %v", page, err)
	}
}
