package keyspace

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tidwall/btree"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// ErrKeyNotFound means that a put used ignore_value or ignore_lease on a key that does not exist.
var ErrKeyNotFound = errors.New("mvcc: key not found")

// Stamp holds the fields that the Primary sets on each new record, and its checks for a write.
type Stamp struct {
	Epoch    record.Epoch
	LeaderID string
	Now      time.Time

	// LeaseValid returns an error if keys may not be attached to the lease. If LeaseValid is nil, every lease is valid.
	LeaseValid func(id int64) error

	// Admit, if set, can refuse a revision that stores values. It is called with the size of the revision's records,
	// before anything has changed.
	Admit func(bytes int64) error
}

func (s Stamp) checkLease(id int64) error {
	if id == 0 || s.LeaseValid == nil {
		return nil
	}
	return s.LeaseValid(id)
}

// Change is the result of one write: the records of one revision, and the events to send once they are committed.
type Change struct {
	Records []record.Record
	// Events have PrevKv if the key existed before, with the exception described at NeedsPrevious.
	Events []*mvccpb.Event
	// Large is set for a large deletion. Events then omits the deleted keys that had no lease, and watches read the
	// revision from the history.
	Large bool

	previous int64 // bytes of the values that deletes have read for their events
	one      struct {
		record [1]record.Record
		event  [1]*mvccpb.Event
	} // inline storage, so that a single-record write needs one allocation
}

func newChange() *Change {
	ch := &Change{}
	ch.Records, ch.Events = ch.one.record[:0], ch.one.event[:0]
	return ch
}

// orNil returns nil if ch is empty.
func (ch *Change) orNil() *Change {
	if len(ch.Records) == 0 {
		return nil
	}
	return ch
}

// Limits on the previous values that one revision's deletes read from disk: their number, and their total size.
const (
	maxPrevious      = 1000
	maxPreviousBytes = 16 << 20
)

// NeedsPrevious reports whether r's event gets its previous value even if that requires a disk read. After a revision's
// first maxPrevious records, or maxPreviousBytes, a delete event includes the previous value only if the value is cached. A watch that needs
// a missing value reads it from the history.
func NeedsPrevious(r *record.Record) bool { return !r.Deleted || r.Sub < maxPrevious }

// Working is the tentative state: the published state plus all writes that have been assigned a revision since. It is
// owned by one goroutine. It retains the keys and values of requests, which must not be modified afterwards.
type Working struct {
	keyspace *Keyspace
	tree     *tree
	rev      record.Revision
	auth     *auth.State // nil if there are no users
	ownAuth  bool        // auth is not shared with a snapshot
	ages     leaseAges
	written  *unpublishedWrites

	hint  btree.PathHint // path to the last key, because a write looks up its key several times
	pivot item           // reusable search key
	room  []deleteEvent  // preallocated events for the next deletes

	applied int64 // bytes of the previous values of the revision that Apply is replaying
}

// WorkingFrom returns the state at a stored revision, by applying the history's records to an earlier state. It returns the
// state of base itself if that is later.
func (k *Keyspace) WorkingFrom(ctx context.Context, base *Snapshot, to record.Revision) (*Working, error) {
	w := &Working{keyspace: k, tree: k.copyTree(base), rev: base.rev, auth: base.auth, ages: base.ages, written: new(unpublishedWrites)}
	start := time.Now()
	if err := w.replayTo(ctx, to); err != nil {
		return nil, fmt.Errorf("mvcc: load state: %w", err)
	}
	k.metrics.stateSeconds.Set(time.Since(start).Seconds())
	return w, nil
}

// Revision returns the last assigned revision.
func (w *Working) Revision() record.Revision { return w.rev }

// Snapshot returns the current tentative state, in constant time.
func (w *Working) Snapshot() *Snapshot {
	w.ownAuth = false
	return &Snapshot{tree: w.tree.Copy(), rev: w.rev, auth: w.auth, ages: w.ages, written: w.written}
}

// Put writes a key. It can fail with ErrKeyNotFound, ErrUnsupported, a *limit.Error, or an error from stamp.LeaseValid
// or stamp.Admit. Nothing has changed after an error.
func (w *Working) Put(req *etcdserverpb.PutRequest, stamp Stamp) (*etcdserverpb.PutResponse, *Change, error) {
	if err := checkPut(req); err != nil {
		return nil, nil, err
	}
	var size revisionSize
	if err := w.preparePut(req, stamp, &size, &budget{most: w.keyspace.limits.writes}); err != nil {
		return nil, nil, err
	}
	ch, err := w.begin(size, stamp)
	if err != nil {
		return nil, nil, err
	}
	resp, err := w.put(req, stamp, ch)
	return resp, ch.orNil(), err
}

// preparePut validates a put, and counts the bytes that it will write and read. The checks are in etcd's order, which
// determines the error if several apply.
func (w *Working) preparePut(p *etcdserverpb.PutRequest, stamp Stamp, size *revisionSize, b *budget) error {
	if err := stamp.checkLease(p.Lease); err != nil {
		return err
	}
	prev, value := w.find(p.Key), int64(len(p.Value))
	if (p.IgnoreValue || p.IgnoreLease) && prev == nil {
		return ErrKeyNotFound
	}
	if p.IgnoreValue {
		value = prev.valueSize()
	}
	size.put(p.Key, value, prev)
	if err := b.readValues(prev.valueSize()); err != nil || !p.PrevKv {
		return err
	}
	return b.answerItem(prev)
}

// put executes a checked and prepared put as part of ch. Nothing has changed after an error.
func (w *Working) put(req *etcdserverpb.PutRequest, stamp Stamp, ch *Change) (*etcdserverpb.PutResponse, error) {
	prev := w.find(req.Key)
	value, lease := req.Value, req.Lease
	was, err := w.value(prev)
	if err != nil {
		return nil, err
	}
	if req.IgnoreValue {
		value = was.Value
	}
	if req.IgnoreLease {
		lease = prev.lease
	}
	w.change(ch, putRecord(req.Key, value, lease, prev), stamp, prev, was)
	resp := &etcdserverpb.PutResponse{Header: w.header()}
	if req.PrevKv {
		resp.PrevKv = was
	}
	return resp, nil
}

// DeleteRange deletes a key or a range of keys. The change is nil if no key matched. It can fail with ErrUnsupported,
// a read's error or a *limit.Error. Nothing has changed after an error.
func (w *Working) DeleteRange(req *etcdserverpb.DeleteRangeRequest, stamp Stamp) (*etcdserverpb.DeleteRangeResponse, *Change, error) {
	if err := checkDelete(req); err != nil {
		return nil, nil, err
	}
	var size revisionSize
	if err := w.prepareDeletes([]*etcdserverpb.DeleteRangeRequest{req}, &size, &budget{most: w.keyspace.limits.writes}); err != nil {
		return nil, nil, err
	}
	ch, err := w.begin(size, stamp)
	if err != nil {
		if tooLarge, ok := errors.AsType[*limit.Error](err); ok {
			tooLarge.Parts = w.parts(kvbase.NewKeyRange(req.Key, req.RangeEnd))
		}
		return nil, nil, err
	}
	resp, err := w.deleteRange(req, stamp, ch)
	return resp, ch.orNil(), err
}

// prepareDeletes counts the bytes that the deletes of one request will write and return. The ranges may overlap.
func (w *Working) prepareDeletes(reqs []*etcdserverpb.DeleteRangeRequest, size *revisionSize, b *budget) (err error) {
	var all, answered []kvbase.KeyRange
	for _, req := range reqs {
		keys := kvbase.NewKeyRange(req.Key, req.RangeEnd)
		all = append(all, keys)
		if req.PrevKv {
			answered = append(answered, keys)
		}
	}
	w.eachDeleted(answered, func(it *item) bool {
		err = b.answerItem(it)
		return err == nil
	})
	if err == nil {
		w.sizeDeletes(size, all)
	}
	return err
}

// deleteRange executes a checked delete as part of ch.
func (w *Working) deleteRange(req *etcdserverpb.DeleteRangeRequest, stamp Stamp, ch *Change) (*etcdserverpb.DeleteRangeResponse, error) {
	gone := w.items(req.Key, req.RangeEnd)
	was, err := w.deleteItems(gone, req.PrevKv, stamp, ch)
	if err != nil {
		return nil, err
	}
	resp := &etcdserverpb.DeleteRangeResponse{Header: w.header(), Deleted: int64(len(gone))}
	if req.PrevKv {
		resp.PrevKvs = was
	}
	return resp, nil
}

// deleteItems deletes keys as part of ch, and returns their previous values. If the argument all is false, it may omit
// some of those values.
func (w *Working) deleteItems(gone []*item, all bool, stamp Stamp, ch *Change) ([]*mvccpb.KeyValue, error) {
	if !all && len(gone) >= w.keyspace.largeDeletion {
		w.deleteMany(gone, stamp, ch)
		return nil, nil
	}
	previous, f := gone, found{}
	if !all {
		previous = ch.withPrevious(gone)
	}
	for _, it := range previous {
		f.add(it)
	}
	if err := w.fill(context.Background(), f, f.kvs); err != nil {
		return nil, err
	}
	ch.Records, ch.Events = slices.Grow(ch.Records, len(gone)), slices.Grow(ch.Events, len(gone))
	w.written.grow(len(gone))
	for i, it := range gone {
		was := it.inMemory()
		if i < len(previous) {
			was = f.kvs[i]
		}
		w.change(ch, tombstone(it), stamp, it, was)
	}
	return f.kvs, nil
}

// withPrevious returns the leading deleted items whose previous values can be read within maxPrevious and
// maxPreviousBytes.
func (ch *Change) withPrevious(gone []*item) []*item {
	n := 0
	for n < len(gone) && len(ch.Records)+n < maxPrevious && ch.previous < maxPreviousBytes {
		ch.previous += gone[n].valueSize()
		n++
	}
	return gone[:n]
}

// deleteMany is the variant of deleteItems for a large deletion. It reads no previous values.
func (w *Working) deleteMany(gone []*item, stamp Stamp, ch *Change) {
	var first record.Record
	ch.place(&first, w.rev, stamp)
	ch.Large = true
	p := rangedel.NewPacker(&first, len(gone))
	for _, it := range gone {
		p.Add(it.key(), record.Revision(it.createRevAndSize.revision()), it.pos.Revision())
		if it.lease != 0 {
			ch.Events = append(ch.Events, w.deleted(&record.Record{Revision: first.Revision, Sub: 1, Key: it.key()}, nil))
		}
	}
	ch.Records = append(ch.Records, p.Record())
	w.remove(first.Revision, gone)
}

// remove applies a large deletion at rev to the tree.
func (w *Working) remove(rev record.Revision, gone []*item) {
	w.advance(rev)
	if len(gone) == 0 {
		return
	}
	if first, last := gone[0], gone[len(gone)-1]; slices.IsSortedFunc(gone, byKey) && rank(w.tree, last.key())-rank(w.tree, first.key()) == len(gone)-1 {
		w.tree.DeleteRange(first, last, &btree.DeleteRangeOptions{NoReturn: true, MaxInclusive: true})
	} else {
		for _, it := range gone {
			w.tree.DeleteHint(it, &w.hint)
		}
	}
	w.written.add(replacement{rev: rev, gone: gone})
}

// ApplyAll is like Apply for all records of one revision, but also takes packed deletions, and returns no events.
func (w *Working) ApplyAll(recs []record.Record) error {
	for i := range recs {
		if !rangedel.Packed(&recs[i]) {
			if _, err := w.apply(&recs[i], false); err != nil {
				return err
			}
			continue
		}
		d, err := rangedel.Open(recs[i].Value)
		if err != nil {
			return err
		}
		gone, err := w.itemsOf(&d)
		if err != nil {
			return err
		}
		w.remove(d.First.Revision, gone)
	}
	return nil
}

// itemsOf returns the items that a large deletion deletes. They are usually a contiguous range, which avoids a lookup
// per key.
func (w *Working) itemsOf(d *rangedel.Deletion) ([]*item, error) {
	var between []*item
	if end := append(bytes.Clone(d.High), 0); count(w.tree, kvbase.NewKeyRange(d.Low, end)) == int64(d.Len) {
		between = w.items(d.Low, end)
	}
	items, next := make([]*item, 0, d.Len), 0
	err := d.Each(func(key []byte, _, _ record.Revision) {
		if next < len(between) && bytes.Equal(between[next].key(), key) {
			items = append(items, between[next])
			next++
		} else if it := w.find(key); it != nil {
			items = append(items, it)
		}
	})
	return items, err
}

// items returns the items that a request's key and range_end select, in order.
func (w *Working) items(key, end []byte) []*item {
	if single(end) {
		if it := w.find(key); it != nil {
			return []*item{it}
		}
		return nil
	}
	r := kvbase.NewKeyRange(key, end)
	items := make([]*item, 0, count(w.tree, r))
	w.tree.Ascend(w.at(r.Key), func(it *item) bool {
		if r.Past(it.key()) {
			return false
		}
		items = append(items, it)
		return true
	})
	return items
}

func (w *Working) header() *etcdserverpb.ResponseHeader {
	return &etcdserverpb.ResponseHeader{Revision: int64(w.rev)}
}

// place stamps r and assigns its position: the next sub of ch's revision or, if ch is empty, the revision after rev.
func (ch *Change) place(r *record.Record, rev record.Revision, stamp Stamp) {
	r.Revision, r.Sub, r.Epoch, r.LeaderID, r.CreatedAt = rev+1, 0, stamp.Epoch, stamp.LeaderID, stamp.Now
	if n := len(ch.Records); n > 0 {
		r.Revision, r.Sub = rev, ch.Records[n-1].Sub+1
	}
	if r.Created {
		r.CreateRevision = r.Revision
	}
}

// change applies a record as a part of ch.
func (w *Working) change(ch *Change, r record.Record, stamp Stamp, prev *item, was *mvccpb.KeyValue) {
	ch.place(&r, w.rev, stamp)
	ch.Events = append(ch.Events, w.write(&r, kvbase.FirstOf(r.Revision)|kvbase.Pos(r.Sub), prev, was))
	ch.Records = append(ch.Records, r)
}

func putRecord(key, value []byte, lease int64, prev *item) record.Record {
	r := record.Record{Key: key, Value: value, Lease: lease, Version: 1, Created: prev == nil}
	if prev != nil {
		r.Version = prev.version + 1
		r.CreateRevision, r.PrevRevision = record.Revision(prev.createRevAndSize.revision()), prev.pos.Revision()
	}
	return r
}

func tombstone(prev *item) record.Record {
	return record.Record{
		Key: prev.key(), Deleted: true,
		CreateRevision: record.Revision(prev.createRevAndSize.revision()), PrevRevision: prev.pos.Revision(),
	}
}

// Apply replays the unpacked record that follows the current state, and returns its event (see NeedsPrevious). Internal records
// have no event. Apply retains none of r's memory, which may be part of a larger message. If the previous value can't
// be read, it returns the History's error and changes nothing.
func (w *Working) Apply(r *record.Record) (*mvccpb.Event, error) {
	if r.Sub == 0 {
		w.applied = 0
	}
	ev, err := w.apply(r, NeedsPrevious(r) && (!r.Deleted || w.applied < maxPreviousBytes))
	if r.Deleted && ev != nil && ev.PrevKv != nil {
		w.applied += int64(len(ev.PrevKv.Value))
	}
	return ev, err
}

func (w *Working) apply(r *record.Record, needsPrevious bool) (*mvccpb.Event, error) {
	pos, err := kvbase.PackPos(r.Revision, r.Sub)
	if err != nil {
		return nil, err
	}
	if r.Internal() {
		w.advance(r.Revision)
		w.ages.observe(r.Key, r.CreateRevision, r.Revision, r.Version)
		return nil, w.applyAuth(r)
	}
	prev := w.find(r.Key)
	var was *mvccpb.KeyValue
	if needsPrevious {
		if was, err = w.value(prev); err != nil {
			return nil, err
		}
	} else if prev != nil {
		was = prev.inMemory()
	}
	own := *r
	own.Value = bytes.Clone(r.Value)
	if r.Deleted { // for a put, the new item copies the key
		own.Key = bytes.Clone(r.Key)
	}
	return w.write(&own, pos, prev, was), nil
}

// write applies r to the tree and returns its event. The last two arguments are the key's previous item and its
// previous value.
func (w *Working) write(r *record.Record, pos kvbase.Pos, prev *item, was *mvccpb.KeyValue) *mvccpb.Event {
	w.advance(r.Revision)
	t := replacement{rev: r.Revision, old: prev}
	var ev *mvccpb.Event
	if r.Deleted {
		ev = w.deleted(r, was)
		w.tree.DeleteHint(w.at(r.Key), &w.hint)
	} else {
		ev = &mvccpb.Event{Type: mvccpb.Event_PUT, PrevKv: was}
		t.new, ev.Kv = newItem(pos, kvbase.KeyValue(r)) // the event shares the tree's KeyValue
		w.tree.SetHint(t.new, &w.hint)
	}
	w.written.add(t)
	return ev
}

// deleteEvent holds a delete event and its KeyValue in one allocation.
type deleteEvent struct {
	event mvccpb.Event
	kv    mvccpb.KeyValue
}

// deletionsAtOnce is the number of delete events that are allocated together. It is small because any one of them keeps
// the others in memory.
const deletionsAtOnce = 16

// deleted returns the event for a tombstone.
func (w *Working) deleted(r *record.Record, was *mvccpb.KeyValue) *mvccpb.Event {
	if len(w.room) == 0 {
		n := 1
		if r.Sub > 0 {
			n = deletionsAtOnce
		}
		w.room = make([]deleteEvent, n)
	}
	d := &w.room[0]
	w.room = w.room[1:]
	d.kv.Key, d.kv.ModRevision = r.Key, int64(r.Revision)
	d.event.Type, d.event.Kv, d.event.PrevKv = mvccpb.Event_DELETE, &d.kv, was
	return &d.event
}

func (w *Working) advance(to record.Revision) { w.rev = max(w.rev, to) }

// Grown calls fn for each key that the last revision wrote, with the change in the combined size of its key and value.
func (w *Working) Grown(fn func(key []byte, bytes int64)) {
	for _, t := range w.written.at(w.rev) {
		switch {
		case t.new != nil:
			fn(t.new.key(), t.new.size()-t.old.size())
		case t.old != nil:
			fn(t.old.key(), -t.old.size())
		}
		for _, it := range t.gone {
			fn(it.key(), -it.size())
		}
	}
}

// rollBack undoes ch, which must be the last write and not yet visible to anyone.
func (w *Working) rollBack(ch *Change) {
	if len(ch.Records) == 0 {
		return
	}
	for _, t := range slices.Backward(w.written.at(w.rev)) {
		t.undo(w.tree)
	}
	w.written.drop(w.rev)
	w.rev--
}

// find returns the item for key, or nil.
func (w *Working) find(key []byte) *item {
	it, _ := w.tree.GetHint(w.at(key), &w.hint)
	return it
}

func (w *Working) at(key []byte) *item {
	w.pivot.name = asString(key)
	return &w.pivot
}

// value returns the item's key and value, or nil for a nil item. It may read from disk, and fail with a read's error.
func (w *Working) value(it *item) (*mvccpb.KeyValue, error) {
	return w.keyspace.values.get(context.Background(), forSequencer, it)
}

func (w *Working) fill(ctx context.Context, f found, kvs []*mvccpb.KeyValue) error {
	return w.keyspace.values.fillFor(ctx, forSequencer, f, kvs)
}

// Range evaluates one of the Primary's own small reads on the current state, ignoring req.Revision.
func (w *Working) Range(req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	return rangeTree(context.Background(), w, w.tree, req, w.rev, &budget{most: w.keyspace.limits.writes})
}
