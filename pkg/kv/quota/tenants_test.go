package quota

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// world holds users and roles, and the existing keys with their sizes.
type world struct {
	users *auth.State
	keys  map[string]int64
	all   Tenants
}

func newWorld(t interface{ Fatal(...any) }, roles ...string) *world {
	w := &world{users: auth.New(), keys: map[string]int64{}}
	w.change(t, &pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "root"}})
	w.change(t, &pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}})
	for _, role := range roles {
		w.change(t, &pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{Name: role}})
		w.change(t, &pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: role}})
		w.change(t, &pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: role, Role: role}})
	}
	w.change(t, &pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}})
	return w
}

func (w *world) change(t interface{ Fatal(...any) }, r *pb.InternalRaftRequest) {
	recs, err := w.users.Change(r)
	if err != nil {
		t.Fatal(r, err)
	}
	w.apply(t, recs)
}

func (w *world) apply(t interface{ Fatal(...any) }, recs []record.Record) {
	w.users = w.users.Clone()
	for i := range recs {
		if err := w.users.Apply(&recs[i]); err != nil {
			t.Fatal(err)
		}
	}
}

func (w *world) permit(t interface{ Fatal(...any) }, role, key, end string) {
	w.change(t, &pb.InternalRaftRequest{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{
		Name: role, Perm: &authpb.Permission{Key: []byte(key), RangeEnd: []byte(end), PermType: authpb.Permission_READWRITE}}})
}

func (w *world) quota(t interface{ Fatal(...any) }, role string, q auth.Quota) {
	recs, err := w.users.SetQuota(role, q)
	if err != nil {
		t.Fatal(err)
	}
	w.apply(t, recs)
}

func (w *world) size(r auth.Range) (n int64) {
	for k, size := range w.keys {
		if r.Contains([]byte(k)) {
			n += size
		}
	}
	return n
}

func (w *world) access(name string) auth.Access {
	return w.users.Access(&auth.Caller{Name: name}, time.Time{})
}

// A role's usage is correct after any changes to keys, permissions and quotas, however late the initial count runs.
func TestTenantsCount(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t, "a", "b", "c")
		var later []func()
		name, key := rapid.SampledFrom([]string{"a", "b", "c"}), rapid.SampledFrom([]string{"a", "a1", "b", "b1", "c", "d"})
		t.Repeat(map[string]func(*rapid.T){
			"quota": func(t *rapid.T) {
				w.quota(t, name.Draw(t, "role"), auth.Quota{Bytes: rapid.Int64Range(0, 3).Draw(t, "bytes")})
				then := maps.Clone(w.keys)
				w.all.Update(w.users, (&world{keys: then}).size, func(f func()) { later = append(later, f) })
			},
			"permission": func(t *rapid.T) {
				from := key.Draw(t, "from")
				w.permit(t, name.Draw(t, "role"), from, rapid.SampledFrom([]string{"", "\x00", from + "2", "e"}).Draw(t, "end"))
				then := maps.Clone(w.keys)
				w.all.Update(w.users, (&world{keys: then}).size, func(f func()) { later = append(later, f) })
			},
			"write": func(t *rapid.T) {
				k, size := key.Draw(t, "key"), rapid.Int64Range(0, 9).Draw(t, "size")
				if w.all.Any() {
					w.all.Grown([]byte(k), size-w.keys[k])
				}
				w.keys[k] = size
			},
			"count": func(*rapid.T) {
				for _, f := range later {
					f()
				}
				later = nil
			},
			"": func(t *rapid.T) {
				if len(later) > 0 {
					return
				}
				var roles []string
				for _, u := range w.all.Use() {
					want := int64(0)
					for _, r := range w.users.Written(u.Role) {
						want += w.size(r)
					}
					if roles = append(roles, u.Role); u.InUse != want || u.Quota != w.users.Quota(u.Role) {
						t.Fatalf("%+v, but its keys take %d: %q of %v", u, want, w.users.Written(u.Role), w.keys)
					}
					if room := w.all.Room(w.access(u.Role), 5); room != (want+5 <= u.Quota.Bytes || u.Quota.Bytes == 0) {
						t.Fatalf("%+v has room for 5 more: %t", u, room)
					}
				}
				if !slices.Equal(roles, w.users.Quotas()) || w.all.Any() != (len(roles) > 0) {
					t.Fatalf("%v have a quota, not %v", w.users.Quotas(), roles)
				}
			},
		})
	})
}

// A tenant gets its full write rate, however much others write.
func TestTenantsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "slow", "fast", "free")
		w.quota(t, "slow", auth.Quota{Writes: 10})
		w.quota(t, "fast", auth.Quota{Writes: 500})
		w.all.Update(w.users, w.size, func(f func()) { f() })
		const seconds = 20
		end := time.Now().Add(seconds * time.Second)
		counts := map[string]*atomic.Int64{"slow": {}, "fast": {}}
		var clients sync.WaitGroup
		for name, n := range counts {
			for range 30 {
				clients.Go(func() {
					for time.Now().Before(end) {
						if !w.all.Wait(t.Context(), w.access(name), nil) {
							t.Errorf("%s: refused", name)
						}
						n.Add(1)
					}
				})
			}
		}
		for range 100_000 {
			if start := time.Now(); !w.all.Wait(t.Context(), w.access("free"), nil) || time.Since(start) > 0 {
				t.Fatal("who has no quota waits")
			}
		}
		clients.Wait()
		for name, want := range map[string]int64{"slow": 10, "fast": 500} {
			if got := counts[name].Load(); got < want*seconds || got > want*seconds+want/10+30 {
				t.Errorf("%s wrote %d times in %d s", name, got, seconds)
			}
		}
	})
}

// A write that would wait too long is refused immediately, and doesn't consume the rate limit.
func TestTenantsRefuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "slow", "fast")
		w.quota(t, "slow", auth.Quota{Writes: 10})
		w.quota(t, "fast", auth.Quota{Writes: 10_000})
		w.all.Update(w.users, w.size, func(f func()) { f() })
		write := func(name string, clients int) string {
			var ok, refused atomic.Int64
			var all sync.WaitGroup
			start := time.Now()
			for range clients {
				all.Go(func() {
					if w.all.Wait(t.Context(), w.access(name), nil) {
						ok.Add(1)
					} else if refused.Add(1); time.Since(start) > 0 {
						t.Error("refused late")
					}
				})
			}
			all.Wait()
			return fmt.Sprintf("%d, %d refused, after %s", ok.Load(), refused.Load(), time.Since(start))
		}
		if got := write("slow", 100); got != "51, 49 refused, after 5s" {
			t.Error(got)
		}
		if got := write("fast", 1000+maxWaiting/2+7); got != fmt.Sprintf("%d, 7 refused, after 102.4ms", 1000+maxWaiting/2) {
			t.Error(got)
		}
		// A wait ends when its request is cancelled, or the term ends.
		write("slow", 1)
		ctx, cancel := context.WithCancel(t.Context())
		over := make(chan struct{})
		for _, end := range []func(){cancel, func() { close(over) }} {
			go func() {
				time.Sleep(time.Millisecond)
				end()
			}()
			if start := time.Now(); !w.all.Wait(ctx, w.access("slow"), over) || time.Since(start) != time.Millisecond {
				t.Errorf("it waited %s", time.Since(start))
			}
			ctx = t.Context()
		}
	})
}

// Busy tenants leave room for another tenant's writes to wait, however many clients they have.
func TestTenantsShareTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "noisy", "loud", "quiet")
		w.quota(t, "noisy", auth.Quota{Writes: 1000})
		w.quota(t, "loud", auth.Quota{Writes: 1000})
		w.quota(t, "quiet", auth.Quota{Writes: 100})
		w.all.Update(w.users, w.size, func(f func()) { f() })
		var clients sync.WaitGroup
		for range 2 * maxWaiting {
			clients.Go(func() { w.all.Wait(t.Context(), w.access("noisy"), nil) })
			clients.Go(func() { w.all.Wait(t.Context(), w.access("loud"), nil) })
		}
		synctest.Wait()
		var refused atomic.Int64
		for range 200 {
			clients.Go(func() {
				if !w.all.Wait(t.Context(), w.access("quiet"), nil) {
					refused.Add(1)
				}
			})
		}
		clients.Wait()
		if n := refused.Load(); n > 0 {
			t.Errorf("%d of the quiet tenant's writes were refused", n)
		}
	})
}
