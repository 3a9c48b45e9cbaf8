package watch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/pkg/record"
)

// These tests drive the hub with random operations, and check each stream's responses, in order, against a reference
// that knows the whole history. All limits are tiny and clients read at random moments, so watches constantly lag and
// rejoin.

type opKind int

const (
	opWrite    opKind = iota
	opInternal        // a revision without visible events
	opBatch           // several revisions in one Publish
	opCreate
	opCancel
	opProgress
	opRead
	opSettle // every client reads all its responses
	opCompact
	opReserve // optionally forced, and optionally followed by the compaction
	opSkip    // revisions added with SkipTo
	opTick    // advances the clock, for progress notifications
)

type op struct {
	kind   opKind
	stream int
	n      int
	id     int64
	kvs    [][]string
	req    *pb.WatchCreateRequest
}

var modelKey = rapid.SampledFrom([]string{"a", "ab", "b", "ba", "c", "_netsy/x"})

var writeGen = rapid.Custom(func(t *rapid.T) []string {
	var kvs []string
	for _, k := range rapid.SliceOfNDistinct(modelKey, 1, 3, rapid.ID[string]).Draw(t, "keys") {
		kvs = append(kvs, k, rapid.SampledFrom([]string{"", "1", "2", "a longer value"}).Draw(t, "value"))
	}
	return kvs
})

var opGen = rapid.Custom(func(t *rapid.T) op {
	o := op{
		kind: rapid.SampledFrom([]opKind{
			opWrite, opWrite, opWrite, opWrite, opWrite, opInternal, opBatch, opCreate, opCreate, opCancel,
			opProgress, opProgress, opRead, opRead, opRead, opSettle, opCompact, opReserve, opReserve, opSkip, opTick,
		}).Draw(t, "op"),
		stream: rapid.IntRange(0, 1).Draw(t, "stream"),
		n:      rapid.IntRange(0, 12).Draw(t, "n"),
		id:     rapid.Int64Range(0, 3).Draw(t, "id"),
	}
	switch o.kind {
	case opWrite, opBatch, opSkip:
		o.kvs = rapid.SliceOfN(writeGen, 1, 4).Draw(t, "writes")
	case opCreate:
		o.req = &pb.WatchCreateRequest{
			Key:            []byte(rapid.SampledFrom([]string{"", "a", "ab", "b", "c", "_netsy/x"}).Draw(t, "key")),
			RangeEnd:       []byte(rapid.SampledFrom([]string{"", "\x00", "b", "c", "z"}).Draw(t, "end")),
			StartRevision:  rapid.Int64Range(-1, 40).Draw(t, "start"),
			WatchId:        o.id,
			PrevKv:         rapid.Bool().Draw(t, "prevkv"),
			Fragment:       rapid.Bool().Draw(t, "fragment"),
			ProgressNotify: rapid.Bool().Draw(t, "notify"),
		}
		if rapid.IntRange(0, 3).Draw(t, "filter") == 0 {
			o.req.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_FilterType(o.n % 2)}
		}
	}
	return o
})

func TestAgainstModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		opts := Options{
			RingEvents:      rapid.IntRange(1, 8).Draw(rt, "ring"),
			QueueBytes:      rapid.IntRange(1, 6).Draw(rt, "queue") * tinyEvent,
			BudgetBytes:     rapid.IntRange(1, 12).Draw(rt, "budget") * tinyEvent,
			ChunkRevisions:  rapid.IntRange(1, 5).Draw(rt, "chunk"),
			CatchUpWorkers:  rapid.IntRange(1, 3).Draw(rt, "workers"),
			inlineRevisions: rapid.IntRange(1, 10).Draw(rt, "inline"),
			FragmentBytes:   rapid.IntRange(1, 200).Draw(rt, "fragment"),
			headroom:        rapid.IntRange(1, 4).Draw(rt, "headroom") * tinyEvent,
			sizes: sizes{
				shared:  rapid.IntRange(1, 4).Draw(rt, "shared") * eventOverhead,
				private: rapid.IntRange(1, 6).Draw(rt, "private") * eventOverhead,
				block:   rapid.IntRange(1, 3).Draw(rt, "block") * tinyEvent,
			},
		}
		ops := rapid.SliceOfN(opGen, 1, 120).Draw(rt, "ops")
		var err error
		// Draw all values first, because rapid's failures can't propagate out of a synctest bubble.
		synctest.Test(t, func(*testing.T) { err = runModel(opts, ops) })
		if err != nil {
			rt.Fatal(err)
		}
	})
}

type world struct {
	store    *store
	hub      *Hub
	checkers []*checker
	compact  record.Revision
	floor    record.Revision // no watch below it may be admitted
}

func runModel(o Options, ops []op) (err error) {
	o.ProgressInterval = time.Hour
	w := &world{store: newStore()}
	w.store.write()
	w.hub = NewHub(w.store, 1, o)
	defer w.hub.Close(nil)
	for range 2 {
		j := &checker{world: w, stream: w.hub.NewStream(), watches: map[int64]*expectedWatch{}}
		w.checkers = append(w.checkers, j)
		defer j.stream.Close()
	}
	for i, op := range append(ops, op{kind: opSettle}, op{kind: opReserve, n: 2, id: 1}) {
		if err := errors.Join(w.do(op), checkPlaces(w.hub), checkPins(w.hub)); err != nil {
			return fmt.Errorf("op %d (%+v): %w", i, op, err)
		}
	}
	return nil
}

func (w *world) do(o op) error {
	j := w.checkers[o.stream]
	switch o.kind {
	case opWrite:
		evs := w.store.write(o.kvs[0]...)
		w.hub.Publish(w.store.rev, evs)
	case opInternal:
		w.store.write()
		w.hub.Publish(w.store.rev, nil)
	case opBatch, opSkip:
		var evs []*mvccpb.Event
		for _, kvs := range o.kvs {
			evs = append(evs, w.store.write(kvs...)...)
		}
		if o.kind == opSkip && len(o.kvs) == 1 && len(evs) > 0 {
			slices.SortFunc(evs, func(a, b *mvccpb.Event) int { return bytes.Compare(a.Kv.Key, b.Kv.Key) })
			w.hub.SkipBetween(w.store.rev, evs[0].Kv.Key, evs[len(evs)-1].Kv.Key)
		} else if o.kind == opSkip {
			w.hub.SkipTo(w.store.rev)
		} else {
			w.hub.Publish(w.store.rev, evs)
		}
	case opCreate:
		return j.create(o.req)
	case opCancel:
		return j.cancel(o.id)
	case opProgress:
		j.stream.Progress()
	case opRead:
		return j.read(o.n)
	case opSettle:
		return w.drainAll()
	case opCompact:
		w.doCompact(w.store.rev - record.Revision(o.n))
	case opReserve:
		return w.reserve(w.store.rev+2-record.Revision(o.n), o.id == 0, o.stream == 0)
	case opTick:
		time.Sleep(2 * time.Hour)
	}
	return nil
}

// doCompact compacts the store. Every second time it doesn't notify the hub, which must notice by itself.
func (w *world) doCompact(rev record.Revision) {
	if rev <= w.compact {
		return
	}
	w.compact = rev
	w.floor = max(w.floor, rev)
	w.store.setCompact(rev)
	if rev%2 == 0 {
		w.hub.Compacted(rev)
	}
}

// reserve reserves rev. An unforced reservation must not affect any existing watch, whenever the compaction happens.
func (w *world) reserve(rev record.Revision, force, compact bool) error {
	news := rev > w.floor
	needed, ok := w.hub.Reserve(rev, force)
	switch {
	case !ok && !force && needed >= rev:
		return fmt.Errorf("refused %d although only %d is needed", rev, needed)
	case !ok && rev <= w.store.rev && (force || w.settled()):
		return fmt.Errorf("refused %d for %d", rev, needed)
	case ok && rev > w.store.rev && news:
		return fmt.Errorf("agreed to %d at %d", rev, w.store.rev)
	case !ok && !force && compact: // the revision returned as needed must be sufficient
		return w.reserve(needed, false, true)
	}
	if ok || force {
		w.floor = max(w.floor, min(rev, w.store.rev))
	}
	if !ok {
		return nil
	}
	if news && !force {
		w.protect(rev)
	}
	if compact {
		w.doCompact(rev)
	}
	return nil
}

// protect records that a compaction at rev must not affect any existing watch.
func (w *world) protect(rev record.Revision) {
	for _, j := range w.checkers {
		for _, x := range j.watches {
			x.promised, x.before = rev, w.compact
		}
		for i := range j.control {
			j.control[i].promised, j.control[i].before = rev, w.compact
		}
	}
}

// settled reports whether every client has read all its responses.
func (w *world) settled() bool {
	for _, j := range w.checkers {
		if len(j.control) > 0 {
			return false
		}
		for _, x := range j.watches {
			if len(x.missing(w.store.rev)) > 0 {
				return false
			}
		}
	}
	return true
}

// drainAll reads all responses, and checks that none is missing.
func (w *world) drainAll() error {
	for range 1000 { // one stream may wait for the memory of another
		for _, j := range w.checkers {
			if err := j.read(1 << 30); err != nil {
				return err
			}
		}
		if w.hub.held.Load() == 0 && pinnedBy(w.hub) == 0 {
			break
		}
	}
	if held, pinned := w.hub.held.Load(), pinnedBy(w.hub); held != 0 || pinned != 0 {
		return fmt.Errorf("everything was read, but %d bytes are held and %d pinned", held, pinned)
	}
	for _, j := range w.checkers {
		if len(j.control) > 0 {
			return fmt.Errorf("%d requests have no answer", len(j.control))
		}
		for id, x := range j.watches {
			if x.gone {
				return fmt.Errorf("watch %d began below %d and lives", id, w.floor)
			}
			if len(x.missing(w.store.rev)) > 0 {
				return fmt.Errorf("watch %d never got %v", id, x.missing(w.store.rev)[0])
			}
		}
	}
	if needed, ok := w.hub.MinNeeded(); ok {
		return fmt.Errorf("everything was read, but %d is still needed", needed)
	}
	return nil
}

func pinnedBy(h *Hub) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.pinned.shared + h.pinned.oversize
}

// checkPins verifies that each block of an unsent response counts once, and that they stay within the bound.
func checkPins(h *Hub) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	pins, byConnection := map[*block]int{}, map[any]int{}
	for s := range h.streams {
		for _, it := range slices.Concat(s.queue.items, []item{{part: s.sending}}) {
			if it.part.live > 0 {
				byConnection[s.connection] += it.part.live
			}
			for _, r := range it.part.runs {
				pins[r.block]++
			}
		}
	}
	if !maps.Equal(byConnection, h.liveByConnection) {
		return fmt.Errorf("the connections pin %v, want %v", h.liveByConnection, byConnection)
	}
	memory, revisionsApart := map[pool]int{}, map[int64]bool{}
	for b, n := range pins {
		if b.pins != n {
			return fmt.Errorf("a block has %d pins, want %d", b.pins, n)
		}
		memory[b.pool] += b.memory()
		if b.pool == poolOversize {
			revisionsApart[b.events[0].Kv.ModRevision] = true
		}
	}
	switch {
	case memory[poolShared] != h.pinned.shared, memory[poolOversize] != h.pinned.oversize:
		return fmt.Errorf("the hub counts %+v, want %v", h.pinned, memory)
	case memory[poolShared] > ceilingBudgets*h.opts.BudgetBytes+h.opts.headroom:
		return fmt.Errorf("%+v exceeds the ceiling", h.pinned)
	case len(revisionsApart) > 1:
		return fmt.Errorf("the revisions %v don't count, want at most one", revisionsApart)
	}
	return nil
}

// checkPlaces verifies that each lagging watch is in exactly the one place that it names.
func checkPlaces(h *Hub) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	places := map[*watcher][]waitState{}
	note := func(place waitState, r roundRobin) {
		for _, w := range slices.Concat(r.this, r.next) {
			places[w] = append(places[w], place)
		}
	}
	note(waitWorker, h.work.recent)
	note(waitWorker, h.work.first)
	note(waitWorker, h.work.lone)
	note(waitWorker, h.work.old)
	for s := range h.streams {
		note(waitStream, s.recent.behind)
		note(waitStream, s.replays.behind)
	}
	for w := range h.waiting.all {
		if w.waits == waitMemory {
			places[w] = append(places[w], waitMemory)
		}
	}
	for w := range h.lagging {
		if w.waits == waitNone && (w.turnIn != nil || w.ticket != nil) {
			places[w] = append(places[w], waitNone)
		}
		if !slices.Equal(places[w], []waitState{w.waits}) {
			return fmt.Errorf("watch %d waits for %v, but is in %v", w.id, w.waits, places[w])
		}
	}
	return nil
}

// checker is the client of one stream, and verifies its responses.
type checker struct {
	world     *world
	stream    *Stream
	control   []control // unanswered requests, in order
	watches   map[int64]*expectedWatch
	progress  record.Revision // the highest so far
	fragments int64           // the watch whose fragments are arriving, or -1
	inParts   bool
}

type control struct {
	create bool
	req    *pb.WatchCreateRequest
	id     int64
	rev    record.Revision // the revision when the request was sent
	fate
}

// fate describes how compaction may affect a watch.
type fate struct {
	gone     bool            // the watch started below the floor, and must be cancelled
	promised record.Revision // compactions in (before, promised] must not affect the watch
	before   record.Revision // see promised
}

// expectedWatch is the state of a watch as its client should see it.
type expectedWatch struct {
	req   *pb.WatchCreateRequest
	span  span
	from  record.Revision // first wanted revision
	seen  int             // number of history events already checked
	store *store
	last  record.Revision // revision of the last event received
	fate
}

func (x *expectedWatch) wants(e *mvccpb.Event) bool {
	for _, f := range x.req.Filters {
		if f == pb.WatchCreateRequest_NOPUT && e.Type == mvccpb.Event_PUT || f == pb.WatchCreateRequest_NODELETE && e.Type == mvccpb.Event_DELETE {
			return false
		}
	}
	return record.Revision(e.Kv.ModRevision) >= x.from && x.span.contains(string(e.Kv.Key)) && !record.IsReserved(e.Kv.Key)
}

// missing returns the wanted events up to rev that were not received.
func (x *expectedWatch) missing(rev record.Revision) (evs []*mvccpb.Event) {
	for _, e := range x.store.events[x.seen:] {
		if record.Revision(e.Kv.ModRevision) <= rev && x.wants(e) {
			evs = append(evs, e)
		}
	}
	return evs
}

// take checks that e is the next wanted event.
func (x *expectedWatch) take(e *mvccpb.Event) error {
	for ; x.seen < len(x.store.events); x.seen++ {
		want := x.store.events[x.seen]
		if !x.wants(want) {
			continue
		}
		x.seen++
		if !sameKV(e.Kv, want.Kv) || e.Type != want.Type {
			return fmt.Errorf("got %v, want %v", e, want)
		}
		// A watch that catches up after a compaction gets no previous value at the compaction revision.
		rev := record.Revision(e.Kv.ModRevision)
		gone := e.PrevKv == nil && x.store.compactions[rev] && (rev <= x.before || rev > x.promised)
		if x.req.PrevKv && !sameKV(e.PrevKv, want.PrevKv) && !gone || !x.req.PrevKv && e.PrevKv != nil {
			return fmt.Errorf("prev_kv of %v is wrong", e)
		}
		x.last = record.Revision(e.Kv.ModRevision)
		return nil
	}
	return fmt.Errorf("got %v, want nothing", e)
}

func (j *checker) create(req *pb.WatchCreateRequest) error {
	c := control{create: true, req: req, rev: j.world.store.rev}
	start := record.Revision(req.StartRevision)
	c.gone = start > 0 && start <= c.rev && start < j.world.floor
	j.control = append(j.control, c)
	return j.stream.Create(context.Background(), req)
}

func (j *checker) cancel(id int64) error {
	// Whether the id is still known depends on queued responses, so ask the stream.
	j.stream.mu.Lock()
	known := j.stream.watchers[id] != nil
	j.stream.mu.Unlock()
	if known {
		j.control = append(j.control, control{id: id, rev: j.world.store.rev})
	}
	return j.stream.Cancel(context.Background(), id)
}

func (j *checker) read(n int) error {
	for range n {
		r, err := recvIdle(j.stream)
		if errors.Is(err, context.DeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := j.judge(r); err != nil {
			return fmt.Errorf("%s: %w", show(r), err)
		}
	}
	return nil
}

func (j *checker) judge(r *pb.WatchResponse) error {
	rev := record.Revision(r.Header.Revision)
	if rev < 1 || rev > j.world.store.rev {
		return errors.New("header has an impossible revision")
	}
	if j.inParts && (r.WatchId != j.fragments || len(r.Events) == 0) {
		return errors.New("came between fragments")
	}
	j.inParts, j.fragments = r.Fragment, r.WatchId
	switch {
	case r.Created:
		return j.created(r)
	case r.Canceled:
		return j.canceled(r)
	case len(r.Events) > 0:
		return j.events(r)
	}
	return j.progressed(r, rev)
}

func (j *checker) created(r *pb.WatchResponse) error {
	if len(j.control) == 0 || !j.control[0].create {
		return errors.New("nobody asked, or not now")
	}
	c := j.control[0]
	j.control = j.control[1:]
	sp, ok := parseSpan(c.req.Key, c.req.RangeEnd)
	taken := c.req.WatchId > 0 && j.watches[c.req.WatchId] != nil
	if refuse := c.req.StartRevision < 0 || !ok || taken; refuse != r.Canceled || refuse != (r.WatchId == -1) {
		return fmt.Errorf("refused: %v, want %v", r.Canceled, refuse)
	} else if refuse {
		return nil
	}
	if j.watches[r.WatchId] != nil || c.req.WatchId > 0 && r.WatchId != c.req.WatchId {
		return errors.New("wrong id")
	}
	if record.Revision(r.Header.Revision) != c.rev {
		return fmt.Errorf("created at another revision than %d", c.rev)
	}
	from := record.Revision(c.req.StartRevision)
	if from == 0 {
		from = c.rev + 1
	}
	j.watches[r.WatchId] = &expectedWatch{req: c.req, span: sp, from: from, store: j.world.store, fate: c.fate}
	return nil
}

func (j *checker) canceled(r *pb.WatchResponse) error {
	x := j.watches[r.WatchId]
	if x == nil {
		return errors.New("there is no such watch")
	}
	delete(j.watches, r.WatchId)
	if r.CompactRevision == 0 {
		if len(j.control) == 0 || j.control[0].create || j.control[0].id != r.WatchId {
			return errors.New("nobody asked, or not now")
		}
		j.control = j.control[1:]
		return nil
	}
	// The cancellation is valid only if the watch still needed a compacted revision.
	c := record.Revision(r.CompactRevision)
	if c > j.world.floor || max(x.from, x.last+1) >= c || !x.gone && x.before < c && c <= x.promised {
		return fmt.Errorf("wanted %d on, compacted at %d, floor %d, it was promised %d", max(x.from, x.last+1), j.world.compact, j.world.floor, x.promised)
	}
	return nil
}

func (j *checker) events(r *pb.WatchResponse) error {
	x := j.watches[r.WatchId]
	if x == nil {
		return errors.New("there is no such watch")
	}
	if x.gone {
		return errors.New("it began below what was reserved")
	}
	for _, e := range r.Events {
		if err := x.take(e); err != nil {
			return err
		}
	}
	if rest := x.missing(x.last); len(rest) > 0 && !r.Fragment {
		return fmt.Errorf("revision %d is split: %v is missing", x.last, rest[0])
	}
	if r.Fragment && !x.req.Fragment {
		return errors.New("fragments for a watch that didn't ask for them")
	}
	if record.Revision(r.Header.Revision) < x.last {
		return errors.New("header is behind the events")
	}
	return nil
}

// progressed checks that a progress notification is valid.
func (j *checker) progressed(r *pb.WatchResponse, rev record.Revision) error {
	if rev < j.progress {
		return fmt.Errorf("progress went back from %d", j.progress)
	}
	j.progress = rev
	about := j.watches
	if r.WatchId != -1 {
		x := j.watches[r.WatchId]
		if x == nil || !x.req.ProgressNotify {
			return errors.New("that watch asked for no progress")
		}
		about = map[int64]*expectedWatch{r.WatchId: x}
	}
	if len(about) == 0 {
		return errors.New("progress of nothing")
	}
	for id, x := range about {
		if rest := x.missing(rev); len(rest) > 0 {
			return fmt.Errorf("watch %d has not been sent %v", id, rest[0])
		}
		if rev < record.Revision(x.req.StartRevision) {
			return fmt.Errorf("watch %d starts later", id)
		}
	}
	return nil
}
