package quota

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/netsy-io/netsy/internal/kv/auth"
)

// Tenants are the roles with a quota: how much their keys take, and how fast their users write. One goroutine tells of
// changes, the one that evaluates writes; any may ask.
type Tenants struct {
	now atomic.Pointer[tenants]

	mu      sync.Mutex
	waiting int // writes of all tenants
}

// tenants never changes, but for the numbers in it.
type tenants struct {
	roles map[string]*tenant
	spans []span // by Key
}

type tenant struct {
	quota   auth.Quota
	written []auth.Range
	*meter
}

// meter goes on while a role's quota changes.
type meter struct {
	bytes   atomic.Int64 // a part of them until counted
	counted atomic.Bool
	writes  *rate.Limiter
	waiting int // guarded by Tenants.mu
}

// span is keys that a tenant may write.
type span struct {
	auth.Range
	of *tenant
	// furthest is the end of this span, or of one before it that ends later.
	furthest string
}

// Update takes in the users and roles of a state, in which size says what a range takes. later has that counted.
func (t *Tenants) Update(s *auth.State, size func(auth.Range) int64, later func(count func())) {
	was := t.now.Load()
	if len(s.Quotas()) == 0 {
		t.now.Store(nil)
		return
	}
	now := &tenants{roles: map[string]*tenant{}}
	for _, role := range s.Quotas() {
		x := &tenant{quota: s.Quota(role), written: s.Written(role)}
		if old := was.role(role); old != nil && slices.Equal(old.written, x.written) {
			x.meter = old.meter
			limit, burst := speed(x.quota)
			x.writes.SetLimit(limit)
			x.writes.SetBurst(burst)
		} else {
			m := &meter{writes: rate.NewLimiter(speed(x.quota))}
			x.meter = m
			later(func() {
				for _, r := range x.written {
					m.bytes.Add(size(r))
				}
				m.counted.Store(true)
			})
		}
		now.roles[role] = x
		for _, r := range x.written {
			now.spans = append(now.spans, span{Range: r, of: x})
		}
	}
	slices.SortFunc(now.spans, func(a, b span) int { return cmp.Compare(a.Key, b.Key) })
	for i := range now.spans {
		s := &now.spans[i]
		if s.furthest = s.End; i > 0 && ends(now.spans[i-1].furthest, s.End) > 0 {
			s.furthest = now.spans[i-1].furthest
		}
	}
	t.now.Store(now)
}

// saving is for how long a tenant may save up writes: so short that they don't hold others up.
const saving = 100 * time.Millisecond

func speed(q auth.Quota) (limit rate.Limit, burst int) {
	if q.Writes == 0 {
		return rate.Inf, 0
	}
	return rate.Limit(q.Writes), max(1, int(float64(q.Writes)*saving.Seconds()))
}

// ends compares ends of ranges, of which "" is the last.
func ends(a, b string) int {
	if a == "" || b == "" {
		return cmp.Compare(len(b), len(a))
	}
	return cmp.Compare(a, b)
}

func (t *tenants) role(name string) *tenant {
	if t == nil {
		return nil
	}
	return t.roles[name]
}

// Any reports whether there is a quota.
func (t *Tenants) Any() bool { return t.now.Load() != nil }

// Grown notes that a key takes more bytes than before.
func (t *Tenants) Grown(key []byte, bytes int64) {
	spans := t.now.Load().spans
	for i := sort.Search(len(spans), func(i int) bool { return spans[i].Key > string(key) }) - 1; i >= 0; i-- {
		if s := spans[i]; s.Contains(key) {
			s.of.bytes.Add(bytes)
		} else if s.furthest != "" && s.furthest <= string(key) {
			return
		}
	}
}

// Room reports whether the caller's quotas have room for size bytes more. While the keys of a role are still being
// counted, it goes by what has been counted and written so far.
func (t *Tenants) Room(a auth.Access, size int64) bool {
	now := t.now.Load()
	for _, role := range a.Bounded() {
		if x := now.role(role); x != nil && x.bytes.Load()+size > x.quota.Bytes && x.quota.Bytes > 0 {
			return false
		}
	}
	return true
}

const (
	// maxWait is half of what clients wait for an answer.
	maxWait = 5 * time.Second
	// maxWaiting is half of what a replica's requests have room for at the Primary: other tenants need some.
	maxWaiting = 2048
)

// Wait returns once the caller may write again. false: too many wait already. It returns early when ctx ends, or over is closed.
func (t *Tenants) Wait(ctx context.Context, a auth.Access, over <-chan struct{}) bool {
	now := t.now.Load()
	for _, role := range a.Bounded() {
		x := now.role(role)
		if x == nil {
			continue
		}
		delay, ok := t.enter(x)
		if !ok {
			return false
		}
		if delay > 0 {
			t.wait(ctx, x.meter, delay, over)
		}
	}
	return true
}

// enter reserves the tenant's next turn, and a place to wait in if that turn is not now. A tenant gets no more places than
// it leaves free, so that it can't shut others out.
func (t *Tenants) enter(x *tenant) (delay time.Duration, ok bool) {
	t.mu.Lock() // the limiter gives a cancelled turn back only if no later one was reserved
	defer t.mu.Unlock()
	turn := x.writes.Reserve()
	if delay = turn.Delay(); delay == 0 {
		return 0, true
	}
	if delay > maxWait || x.meter.waiting >= maxWaiting-t.waiting {
		turn.Cancel()
		return 0, false
	}
	x.meter.waiting++
	t.waiting++
	return delay, true
}

func (t *Tenants) wait(ctx context.Context, m *meter, d time.Duration, over <-chan struct{}) {
	defer t.leave(m)
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-over:
	}
}

func (t *Tenants) leave(m *meter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.waiting--
	t.waiting--
}

// TenantUse is what a role takes of its quota.
type TenantUse struct {
	Role  string
	Quota auth.Quota
	InUse int64 // bytes; 0: none, or not known yet
}

func (x *tenant) use() TenantUse {
	u := TenantUse{Quota: x.quota}
	if x.counted.Load() {
		u.InUse = x.bytes.Load()
	}
	return u
}

// Use returns all roles with a quota, by name.
func (t *Tenants) Use() (all []TenantUse) {
	now := t.now.Load()
	if now == nil {
		return nil
	}
	for _, role := range slices.Sorted(maps.Keys(now.roles)) {
		u := now.roles[role].use()
		u.Role = role
		all = append(all, u)
	}
	return all
}
