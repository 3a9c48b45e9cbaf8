//go:build linux

package faults

import (
	"context"
	"errors"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/test/internal/cluster"
)

// TestLongLeaseExpiresAcrossFailovers kills each Primary once it has added ten seconds to the age of
// a lease. That lease expires, but not early, and one that is renewed before each kill stays.
func TestLongLeaseExpiresAcrossFailovers(t *testing.T) {
	if testing.Short() {
		t.Skip("the shortest lease with checkpoints lasts over a minute")
	}
	const ttl, mostTerms = 61, 12
	c := cluster.Start(t, cluster.Nodes(3))
	etcd, begun := c.Etcd(), time.Now()
	abandoned, err1 := etcd.Grant(t.Context(), ttl)
	kept, err2 := etcd.Grant(t.Context(), ttl)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	left := func(id clientv3.LeaseID) (seconds int64) {
		c.Await("TimeToLive is answered", func(ctx context.Context) error {
			resp, err := etcd.TimeToLive(ctx, id)
			if err == nil {
				seconds = resp.TTL
			}
			return err
		})
		return seconds
	}
	notShortened := func(id clientv3.LeaseID, since time.Time) {
		if got, least := left(id), ttl-1-int64(time.Since(since).Seconds()); got < least {
			t.Fatalf("lease %x has %d s left, want at least %d", id, got, least)
		}
	}
	for term := 1; left(abandoned.ID) >= 0; term++ {
		atStart := left(abandoned.ID)
		if t.Logf("term %d begins with %d s", term, atStart); term > mostTerms {
			t.Fatalf("want the lease to expire within %d terms", mostTerms)
		}
		c.Await("a checkpoint is due", func(context.Context) error {
			if left(abandoned.ID) > max(-1, atStart-12) {
				return errors.New("the term is too young")
			}
			return nil
		})
		c.AwaitVoters()
		renewed := time.Now()
		if _, err := etcd.KeepAliveOnce(t.Context(), kept.ID); err != nil {
			t.Fatal(err)
		}
		primary := c.AwaitPrimary()
		primary.Kill()
		c.AwaitNewPrimary(primary)
		notShortened(abandoned.ID, begun)
		notShortened(kept.ID, renewed)
		primary.Start()
	}
}
