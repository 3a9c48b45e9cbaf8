package objectstoretest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/storetest"
	"github.com/netsy-io/netsy/test/internal/s3server"
)

// TestCeph runs the conformance suite, a node and a compactor against Ceph RGW.
func TestCeph(t *testing.T) {
	g := proxyTo(t, s3server.Ceph(t))
	var n atomic.Int64
	newStore := func(t *testing.T) objectstore.Store {
		cfg := g.config()
		cfg.Prefix = fmt.Sprintf("suite/%d", n.Add(1))
		return g.open(t, cfg)
	}
	t.Run("plain", func(t *testing.T) {
		storetest.RunWith(t, storetest.Options{ContentVersions: true, RacingDeletesWin: true, DeletesAlways: true, UnclearLosers: true, Rounds: 20}, newStore)
		t.Run("AfterManyDeletions", func(t *testing.T) { listsPastDeleted(t, newStore(t)) })
		t.Run("Node", func(t *testing.T) { nodeOn(t, newStore(t), g.proxy) })
		t.Run("Compactor", func(t *testing.T) { compactorOn(t, newStore(t)) })
	})
	t.Run("versioned", func(t *testing.T) {
		g.server.EnableVersioning(t)
		err := objectstore.Probe(t.Context(), newStore(t))
		if !errors.Is(err, objectstore.ErrNoConditionalWrites) || !strings.Contains(err.Error(), "versioning") {
			t.Errorf("want a refusal that names versioning, got %v", err)
		}
		t.Log(err)
	})
}
