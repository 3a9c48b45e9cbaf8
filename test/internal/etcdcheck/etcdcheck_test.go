package etcdcheck

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/test/internal/check"
)

var corrupt = flag.String("corrupt", "", "the corruption that TestHistory applies, and must then fail on")

// history is the evidence of a run with one watch stream.
type history struct {
	log  []record.Record
	ops  []check.Op
	sent []*pb.WatchResponse
}

// Positions in history.ops.
const (
	opCreate = iota
	opInDoubt
	opNeverMade
	opRead
	opConflict
	opSerializable
	opOther
	opDelete
	opDeleteAgain
	opList
)

// Positions in history.sent.
const (
	sentCreated = iota
	sentCreate
	sentUpdate
	sentProgress
	sentOther
	sentDelete
	sentLast
)

// valid returns a correct history, with a change of Primary at revision 4.
func valid() *history {
	kv := func(key, value string, create, mod, version int64) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: create, ModRevision: mod, Version: version}
	}
	a1, a2, b, c := kv("a", "1", 2, 2, 1), kv("a", "2", 2, 3, 2), kv("b", "1", 5, 5, 1), kv("c", "1", 7, 7, 1)
	saw := func(kvs ...*mvccpb.KeyValue) []check.Event { return check.EventsOfKVs(kvs) }
	sent := func(rev int64, events ...*mvccpb.Event) *pb.WatchResponse {
		return &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: rev}, Events: events}
	}
	noAnswer := errors.New("no answer")
	h := &history{
		log: []record.Record{
			put(1, record.EpochStartKey, ""), put(2, "a", "1"), put(3, "a", "2"), put(4, record.EpochStartKey, ""),
			put(5, "b", "1"), {Revision: 6, Key: []byte("a"), Deleted: true}, put(7, "c", "1"),
		},
		ops: []check.Op{
			opCreate:       {Key: "a", Value: "1", Outcome: check.Done, Rev: 2},
			opInDoubt:      {Key: "a", Value: "2", If: 2, Err: noAnswer},
			opNeverMade:    {Key: "b", Value: "0", Err: noAnswer},
			opRead:         {Kind: check.Read, Key: "a", Outcome: check.Done, Rev: 4, Saw: saw(a2)},
			opConflict:     {Key: "a", Value: "3", If: 2, Outcome: check.Refused, Rev: 4, Saw: saw(a2)},
			opSerializable: {Kind: check.Read, Key: "a", Serializable: true, Outcome: check.Done, Rev: 2, Saw: saw(a1)},
			opOther:        {Key: "b", Value: "1", Outcome: check.Done, Rev: 5},
			opDelete:       {Kind: check.Delete, Key: "a", If: 3, Outcome: check.Done, Rev: 6},
			opDeleteAgain:  {Kind: check.Delete, Key: "a", If: 3, Outcome: check.Refused, Rev: 6},
			opList:         {Kind: check.Read, Key: "\x00", End: "\x00", Outcome: check.Done, Rev: 6, Saw: saw(b)},
			{Key: "c", Value: "1", Outcome: check.Done, Rev: 7},
		},
		sent: []*pb.WatchResponse{
			sentCreated:  {Header: &pb.ResponseHeader{Revision: 3}, Created: true},
			sentCreate:   sent(3, &mvccpb.Event{Kv: a1}),
			sentUpdate:   sent(3, &mvccpb.Event{Kv: a2, PrevKv: a1}),
			sentProgress: sent(4),
			sentOther:    sent(5, &mvccpb.Event{Kv: b}),
			sentDelete:   sent(6, &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv("a", "", 0, 6, 0), PrevKv: a2}),
			sentLast:     sent(7, &mvccpb.Event{Kv: c}),
		},
	}
	for i := range h.ops {
		h.ops[i].Call = time.Duration(i) * time.Second
		h.ops[i].Return = h.ops[i].Call + time.Millisecond
	}
	return h
}

func put(rev record.Revision, key, value string) record.Record {
	return record.Record{Revision: rev, Key: []byte(key), Value: []byte(value)}
}

func (h *history) drop(i int)                { h.sent = slices.Delete(h.sent, i, i+1) }
func (h *history) event(i int) *mvccpb.Event { return h.sent[i].Events[0] }

func (h *history) validate(t *testing.T) {
	Validate(t, check.Evidence{
		Ops: h.ops, Chunks: []objectlog.Chunk{{Records: h.log}},
		Watches: []check.Watch{{Name: "the watch", Streams: []check.Stream{{From: 1, Responses: h.sent}}}},
	})
}

// corruptions reach every validator except that of atomicity: with one key to a revision, "Unique" objects first.
var corruptions = map[string]struct {
	verdict string
	apply   func(h *history)
}{
	"acknowledged write lost in a fail-over": {"Linearization illegal", func(h *history) {
		h.log[4], h.ops[opList].Saw = put(5, record.EpochStartKey, ""), nil
		h.drop(sentOther)
	}},
	"acknowledged write missing in a list": {"Linearization illegal", func(h *history) { h.ops[opList].Saw = nil }},
	"last write missing in the bucket":     {"was not persisted", func(h *history) { h.log = h.log[:6] }},
	"other value in the bucket":            {"was not sent by client", func(h *history) { h.log[4] = put(5, "b", "2") }},
	"refused write made":                   {"was not sent by client", func(h *history) { h.ops[opInDoubt].Outcome = check.Refused }},
	"condition ignored":                    {"Linearization illegal", func(h *history) { h.ops[opDelete].If = 2 }},

	"stale read": {"Linearization illegal", func(h *history) { // right for its revision, and wrong only by its time
		h.ops[opList].Rev, h.ops[opList].Saw = 4, h.ops[opRead].Saw
	}},
	"stale value under a new revision": {"the model stops at read a", func(h *history) { h.ops[opRead].Saw = h.ops[opSerializable].Saw }},
	"wrong serializable read":          {"Linearization illegal", func(h *history) { h.ops[opSerializable].Rev = 3 }},
	"wrong read of the past":           {"Serializable validation failed", func(h *history) { h.ops[opRead].At = 2 }},

	"event dropped":       {"broke Reliable", func(h *history) { h.drop(sentOther) }},
	"first event dropped": {"broke Resumable", func(h *history) { h.drop(sentCreate) }},
	"event repeated":      {"broke Unique", func(h *history) { h.sent = append(h.sent, h.sent[sentLast]) }},
	"events reordered":    {"broke Ordered", func(h *history) { slices.Reverse(h.sent[sentDelete:]) }},
	"progress too early":  {"broke Bookmarkable", func(h *history) { h.sent[sentProgress].Header.Revision = 5 }},

	"event of an internal key": {"not matching watch filter", func(h *history) { h.event(sentOther).Kv.Key = []byte(ownKey) }},
	"wrong previous value":     {"incorrect event prevValue", func(h *history) { h.event(sentDelete).PrevKv = h.event(sentCreate).Kv }},
	"no previous value":        {"incorrect event prevValue", func(h *history) { h.event(sentDelete).PrevKv = nil }},
	"update sent as creation":  {"incorrect event IsCreate", func(h *history) { h.event(sentUpdate).Kv.CreateRevision = 3 }},

	"no watch":    {"nothing to examine", func(h *history) { h.sent = nil }},
	"no progress": {"nothing to examine", func(h *history) { h.drop(sentProgress) }},
	"a lease":     {"no translation", func(h *history) { h.ops[opOther].Lease = 1 }},
}

func TestHistory(t *testing.T) {
	h := valid()
	if *corrupt != "" {
		corruptions[*corrupt].apply(h)
	}
	h.validate(t)
}

// Each corruption needs a process of its own, because Validate gives its verdict by failing a *testing.T.
func TestCorruptedHistories(t *testing.T) {
	for name, c := range corruptions {
		t.Run(name, func(t *testing.T) {
			out, err := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestHistory$", "-corrupt", name).CombinedOutput()
			if err == nil || !strings.Contains(string(out), c.verdict) {
				t.Errorf("want a failure with %q, got %v:\n%s", c.verdict, err, out)
			}
		})
	}
}

// Without narrow, the search would begin with the write, and try every subset of the later reads before it turns back.
func TestManyOverlappingCalls(t *testing.T) {
	h := valid()
	write := &h.ops[opOther]
	read := h.ops[opRead]
	read.Call, read.Return = write.Call+1, write.Return
	later := read
	later.Rev = write.Rev
	h.ops = slices.Concat(h.ops, []check.Op{read}, slices.Repeat([]check.Op{later}, 100))
	h.validate(t)
}

// For all pairs of small ops, narrow keeps both, each within its interval.
func TestNarrowStaysWithinIntervals(t *testing.T) {
	var all []check.Op
	for end := range time.Duration(6) {
		for call := range end {
			for rev := range int64(2) {
				for _, kind := range []check.Kind{check.Put, check.Read} {
					all = append(all, check.Op{Kind: kind, Outcome: check.Done, Rev: rev, Call: call, Return: end})
				}
			}
		}
	}
	for _, a := range all {
		for _, b := range all {
			a.Key, b.Key = "a", "b"
			narrowed := narrow([]check.Op{a, b})
			for _, o := range []check.Op{a, b} {
				within := func(n check.Op) bool {
					return n.Key == o.Key && o.Call <= n.Call && n.Call < n.Return && n.Return <= o.Return
				}
				if !slices.ContainsFunc(narrowed, within) {
					t.Fatalf("%v and %v become %v", a, b, narrowed)
				}
			}
		}
	}
}
