package objectstoretest

import (
	"fmt"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/storetest"
	"github.com/netsy-io/netsy/test/internal/s3server"
)

// TestSeaweedFS runs the conformance suite, a node and a compactor against SeaweedFS, with and without versioning.
func TestSeaweedFS(t *testing.T) {
	t.Parallel()
	for name, versioned := range map[string]bool{"plain": false, "versioned": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := proxyTo(t, s3server.SeaweedFS(t, versioned))
			var n atomic.Int64
			newStore := func(t *testing.T) objectstore.Store {
				cfg := g.config()
				cfg.Prefix = fmt.Sprintf("suite/%d", n.Add(1))
				return g.open(t, cfg)
			}
			storetest.RunWith(t, storetest.Options{
				ContentVersions:  true, // ETags are MD5 sums of the content
				RacingDeletesWin: true,
				Directories:      true,
				// A writer that finds an object locked sleeps for seconds, longer each time.
				Racers: 2, Rounds: 3,
			}, newStore)
			t.Run("AfterManyDeletions", func(t *testing.T) { listsPastDeleted(t, newStore(t)) })
			t.Run("Node", func(t *testing.T) { nodeOn(t, newStore(t), g.proxy) })
			t.Run("Compactor", func(t *testing.T) { compactorOn(t, newStore(t)) })
		})
	}
}

// listsPastDeleted checks that a listing finds objects after more than a page of deleted ones, as the compactor leaves
// them.
func listsPastDeleted(t *testing.T, s objectstore.Store) {
	const deleted = objectstore.MaxPage + 10
	key := func(i int) string { return fmt.Sprintf("chunks/%04d", i) }
	var g errgroup.Group
	g.SetLimit(8)
	for i := range deleted + 2 {
		g.Go(func() error {
			_, err := s.Put(t.Context(), key(i), nil, objectstore.IfAbsent())
			if err != nil || i >= deleted {
				return err
			}
			return s.Delete(t.Context(), key(i), objectstore.Always())
		})
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
	for _, prefix := range []string{"", "chunks/"} {
		for _, after := range []string{"", key(3)} {
			page, err := s.List(t.Context(), prefix, after, 1)
			if err != nil || len(page.Objects) != 1 || page.Objects[0].Key != key(deleted) || !page.More {
				t.Errorf("below %q, after %q: %+v, %v", prefix, after, page, err)
			}
		}
	}
}
