package keyspace

import (
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func TestUnusedValuesExpire(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		b := beginBounded(t, 1<<30)
		go b.ExpireValues(t.Context())
		cachedBytes := func() int64 {
			synctest.Wait()
			b.values.cache.mu.Lock()
			defer b.values.cache.mu.Unlock()
			return b.values.cache.bytes
		}
		b.putKeys(t, 0, expiryStep+1, 10)
		b.put(t, "read", "v")
		for range 150 { // until the count of ticks has wrapped around
			b.put(t, "renewed", "v")
			b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte("read")})
			time.Sleep(11 * time.Second)
		}
		if b.reads() != 0 || cachedBytes() != 2*(1+cachedOverhead) {
			t.Errorf("with two values in use: %v reads from the disk, %d bytes cached", b.reads(), cachedBytes())
		}
		time.Sleep(2 * expiryTicks * expiryTick)
		if cachedBytes() != 0 {
			t.Errorf("an idle cache has %d bytes", cachedBytes())
		}
		for _, limit := range []int64{0, shortRange + 1, shortRange} {
			resp := b.rangeReq(t, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: limit})
			if cached := cachedBytes() > 0; cached != (limit == shortRange) || string(resp.Kvs[0].Value) != "v" {
				t.Errorf("a range of %d keys begins with %v, and leaves %d bytes cached", len(resp.Kvs), resp.Kvs[0], cachedBytes())
			}
		}
	})
}
