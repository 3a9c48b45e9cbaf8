package lease

import (
	"cmp"
	"container/heap"
	"slices"
	"time"

	"github.com/netsy-io/netsy/internal/kv/limit"
	"github.com/netsy-io/netsy/pkg/record"
)

// table knows the leases of a term, the keys that hold them, and which ends next.
// Times are counted from the start of the term. It is not safe for concurrent use.
type table struct {
	leases map[int64]*entry
	keys   map[string]*entry // the lease that each key holds
	due    schedule          // every entry, by its next deadline
	idle   int               // entries without keys
	shares *limit.Pool       // those of them that have an owner
}

// entry is a lease that has a record or keys, or was granted here and may still get some.
type entry struct {
	id   int64
	ttl  time.Duration       // 0: see ending
	at   record.Revision     // of its record; 0: it has none, and its id says its terms
	here bool                // granted by this process in this term
	end  time.Duration       // when the lease ends
	due  time.Duration       // when to look at it: at its end, later if deleting its keys takes long
	keys map[string]struct{} // nil if there are none
	pos  int                 // in the schedule

	created     record.Revision // of its record's first version
	owner       string          // the user who was granted it in this term; may be empty
	first, last string          // of all keys that it has held since it last had none
}

// ending reports whether some keys have gone with the lease already. Then all will.
func (e *entry) ending() bool { return e.ttl == 0 }

func newTable() *table {
	return &table{leases: map[int64]*entry{}, keys: map[string]*entry{}, shares: limit.NewPool(maxIdle)}
}

// countIdle counts e as a lease without keys if n is 1, and no longer if n is -1.
func (t *table) countIdle(e *entry, n int) {
	t.idle += n
	if e.owner != "" {
		t.shares.Add(e.owner, n)
	}
}

// setOwner makes e count against the share of owner whenever it has no keys.
func (t *table) setOwner(e *entry, owner string) {
	if len(e.keys) == 0 {
		t.countIdle(e, -1)
		defer t.countIdle(e, 1)
	}
	e.owner = owner
}

// add takes in a lease that was granted at now, or before this term.
func (t *table) add(id int64, ttl time.Duration, at record.Revision, here bool, now time.Duration) *entry {
	end := endsAt(here, now, ttl)
	e := &entry{id: id, ttl: ttl, created: at, at: at, here: here, end: end, due: end}
	t.leases[id] = e
	t.countIdle(e, 1)
	heap.Push(&t.due, e)
	return e
}

// renew lets e last for its whole TTL from now on.
func (t *table) renew(e *entry, now time.Duration) {
	e.here, e.end, e.due = true, now+e.ttl, now+e.ttl
	heap.Fix(&t.due, e.pos)
}

// beginEnding notes that the first of several parts of e went at revision at, where its record got a TTL of 0. The
// rest is due at the given time.
func (t *table) beginEnding(e *entry, at record.Revision, due time.Duration) {
	e.created, e.at = cmp.Or(e.created, at), at
	e.ttl, e.end, e.due = 0, 0, due
	heap.Fix(&t.due, e.pos)
}

// attach notes that key holds a lease now, and no other. One that isn't known is of an earlier term, and says its terms.
func (t *table) attach(key string, id int64, now time.Duration) {
	e := t.leases[id]
	if e != nil && t.keys[key] == e {
		return
	}
	t.detach(key, now)
	if e == nil {
		e = t.add(id, ID(id).TTL(), 0, false, 0)
	}
	if e.keys == nil {
		e.keys, e.first, e.last = map[string]struct{}{}, key, key
		t.countIdle(e, -1)
	}
	e.first, e.last = min(e.first, key), max(e.last, key)
	e.keys[key] = struct{}{}
	t.keys[key] = e
}

// detach notes that key holds no lease.
func (t *table) detach(key string, now time.Duration) {
	e := t.keys[key]
	if e == nil {
		return
	}
	delete(t.keys, key)
	delete(e.keys, key)
	if len(e.keys) > 0 {
		return
	}
	e.keys = nil // a map doesn't shrink
	t.countIdle(e, 1)
	if e.at == 0 && (!e.here || over(e.end, now)) {
		t.drop(e)
	}
}

// drop forgets e and what its keys hold.
func (t *table) drop(e *entry) {
	for key := range e.keys {
		delete(t.keys, key)
	}
	if len(e.keys) == 0 {
		t.countIdle(e, -1)
	}
	delete(t.leases, e.id)
	heap.Remove(&t.due, e.pos)
}

// next returns when there is something to do; ok is false if nothing ever is.
func (t *table) next() (at time.Duration, ok bool) {
	if len(t.due) == 0 {
		return 0, false
	}
	return t.due[0].due, true
}

// expired returns up to limit leases that have run out, and puts them off by retry: what is still there then is
// returned again. Leases without keys and without a record that have run out are forgotten.
func (t *table) expired(now, retry time.Duration, limit int) (ids []int64) {
	for len(t.due) > 0 && over(t.due[0].due, now) && len(ids) < limit {
		e := t.due[0]
		if len(e.keys) == 0 && e.at == 0 {
			t.drop(e)
			continue
		}
		ids = append(ids, e.id)
		e.due = now + retry
		heap.Fix(&t.due, e.pos)
	}
	return ids
}

// held returns up to limit keys of e with about as many bytes as fit, in order, and whether that is all.
func (e *entry) held(limit, bytes int) (keys []string, all bool) {
	for key := range e.keys {
		if len(keys) == limit || bytes <= 0 {
			break
		}
		keys, bytes = append(keys, key), bytes-len(key)
	}
	slices.Sort(keys)
	return keys, len(keys) == len(e.keys)
}

// schedule is a heap of entries by due, for container/heap.
type schedule []*entry

func (s schedule) Len() int           { return len(s) }
func (s schedule) Less(i, j int) bool { return s[i].due < s[j].due }

func (s schedule) Swap(i, j int) {
	s[i], s[j] = s[j], s[i]
	s[i].pos, s[j].pos = i, j
}

func (s *schedule) Push(x any) {
	e := x.(*entry)
	e.pos = len(*s)
	*s = append(*s, e)
}

func (s *schedule) Pop() any {
	old := *s
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*s = old[:len(old)-1]
	return e
}
