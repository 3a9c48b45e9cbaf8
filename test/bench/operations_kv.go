package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// readOperations leave the filled store as it is.
var readOperations = slices.Concat(
	nowAndThen("Range gets", func(s *session, v view) { s.gets(v.kvs, &pb.RangeRequest{Revision: v.revision}) }),
	nowAndThen("Range gets of absent keys", absentGets),
	nowAndThen("Range short lists", shortLists),
	nowAndThen("Range whole list", func(s *session, v view) { s.lists(1, &pb.RangeRequest{Revision: v.revision}, v.kvs) }),
	nowAndThen("Range keys only", keysOnly),
	nowAndThen("Range pages", pages),
	nowAndThen("Range counts", func(s *session, v view) { s.lists(10, &pb.RangeRequest{Revision: v.revision, CountOnly: true}, nil) }),
	nowAndThen("Range sorted by value", sortedBy(pb.RangeRequest_VALUE, func(a, b *keyValue) int { return bytes.Compare(a.Value, b.Value) })),
	nowAndThen("Range filtered by revisions", filtered),
	nowAndThen("RangeStream whole list", streamedList),
	nowAndThen("Txn of gets", txnsOfGets),
	[]operation{
		{"Range gets of one transaction's keys at an old revision", func(s *session) { s.gets(s.inOneTxn, &pb.RangeRequest{Revision: s.old}) }},
		{"Range serializable gets", func(s *session) { s.gets(s.now, &pb.RangeRequest{Serializable: true}) }},
		{"Range sorted by key", now(sortedBy(pb.RangeRequest_KEY, func(a, b *keyValue) int { return bytes.Compare(a.Key, b.Key) }))},
		{"Range sorted by version", now(sortedBy(pb.RangeRequest_VERSION, func(a, b *keyValue) int { return cmp.Compare(a.Version, b.Version) }))},
		{"Range sorted by creation", now(sortedBy(pb.RangeRequest_CREATE, func(a, b *keyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) }))},
		{"Range sorted by change", now(sortedBy(pb.RangeRequest_MOD, func(a, b *keyValue) int { return cmp.Compare(a.ModRevision, b.ModRevision) }))},
		{"Txn that compares all versions", comparesAll(&pb.Compare{Target: pb.Compare_VERSION, Result: pb.Compare_GREATER, TargetUnion: &pb.Compare_Version{}})},
		{"Txn that compares all values", comparesAll(&pb.Compare{Target: pb.Compare_VALUE, Result: pb.Compare_NOT_EQUAL, TargetUnion: &pb.Compare_Value{Value: []byte("other")}})},
		{"Watch replay", replays(false)},
		{"Watch replay with previous values", replays(true)},
		{"Watch replay of one key", replaysOneKey},
		{"Snapshot", func(s *session) { s.timed(func() { s.saveSnapshot(io.Discard) }) }},
		{"Hash", func(s *session) {
			s.timed(func() { s.want("a hash", call(s, s.maintenance.Hash, &pb.HashRequest{}).GetHash() != 0, true) })
		}},
	},
	nowAndThen("HashKV", hashes),
)

// writeOperations write outside the filled range. Those that compact come last.
var writeOperations = []operation{
	{"Put of new keys", func(s *session) { s.putEach(s.newKeys(s.scratch(), s.part(200)), &pb.PutRequest{}) }},
	{"Put with previous values", func(s *session) { s.putEach(s.existing(s.scratch(), s.part(200)), &pb.PutRequest{PrevKv: true}) }},
	{"Put that keeps the value", func(s *session) { s.putEach(s.existing(s.scratch(), s.part(200)), &pb.PutRequest{IgnoreValue: true}) }},
	{"Txn that compares and puts", comparesAndPuts},
	{"Txn of many puts", func(s *session) { ops := s.puts(s.newKeys(s.scratch(), s.part(10))); s.timed(func() { s.write(ops) }) }},
	{"DeleteRange of single keys", deletesEach},
	{"DeleteRange of a prefix", deletesPrefix(false)},
	{"DeleteRange of a prefix with previous values", deletesPrefix(true)},
	{"Watch of a prefix during writes", watchesPrefix(1, 10)},
	{"Watch of a prefix by 20 watchers", watchesPrefix(20, 200)},
	{"Compact", compacts},
	{"Defragment", func(s *session) {
		s.timed(func() { call(s, s.maintenance.Defragment, &pb.DefragmentRequest{}) })
		s.wantCount(allData, len(s.now))
	}},
}

// A view is the filled range at a revision, where 0 is the newest.
type view struct {
	revision int64
	kvs      []*keyValue
}

func now(read func(*session, view)) func(*session) {
	return func(s *session) { read(s, view{0, s.now}) }
}

func nowAndThen(name string, read func(*session, view)) []operation {
	return []operation{{name, now(read)}, {name + " at an old revision", func(s *session) { read(s, view{s.old, s.past}) }}}
}

func (s *session) gets(of []*keyValue, r *pb.RangeRequest) {
	s.repeat(s.part(50), func(int) {
		kv := s.oneOf(of)
		r.Key = kv.Key
		s.wantKeys(call(s, s.kv.Range, r).GetKvs(), kv)
	})
}

func absentGets(s *session, v view) {
	keys := s.newKeys(allData, s.part(200))
	s.repeat(len(keys), func(i int) {
		s.wantKeys(call(s, s.kv.Range, &pb.RangeRequest{Key: keys[i], Revision: v.revision}).GetKvs())
	})
}

func shortLists(s *session, v view) {
	length := min(10, s.small-1)
	s.repeat(s.part(200), func(int) {
		kvs := v.kvs[s.rand.IntN(len(v.kvs)-length):]
		s.wantKeys(call(s, s.kv.Range, &pb.RangeRequest{Key: kvs[0].Key, RangeEnd: kvs[length].Key, Revision: v.revision}).GetKvs(), kvs[:length]...)
	})
}

// lists times n requests for the whole filled range, which has as many keys now as at the old revision.
func (s *session) lists(n int, r *pb.RangeRequest, want []*keyValue) {
	r.Key, r.RangeEnd = allData.key, allData.end
	s.repeat(n, func(int) {
		resp := call(s, s.kv.Range, r)
		s.wantKeys(resp.GetKvs(), want...)
		s.want("count", int(resp.GetCount()), s.n)
	})
}

func (s *session) wantCount(in span, n int) {
	s.want("count", int(call(s, s.kv.Range, &pb.RangeRequest{Key: in.key, RangeEnd: in.end, CountOnly: true}).GetCount()), n)
}

func keysOnly(s *session, v view) {
	s.lists(1, &pb.RangeRequest{Revision: v.revision, KeysOnly: true}, mapped(v.kvs, func(kv *keyValue) *keyValue {
		bare := proto.CloneOf(kv)
		bare.Value = nil
		return bare
	}))
}

// pages lists as etcd's clients do: later pages ask for the revision of the first.
func pages(s *session, v view) {
	limit := min(500, s.small/2)
	r := &pb.RangeRequest{Key: allData.key, RangeEnd: allData.end, Limit: int64(limit), Revision: v.revision}
	all := slices.Collect(slices.Chunk(v.kvs, limit))
	s.repeat(len(all), func(i int) {
		resp := call(s, s.kv.Range, r)
		s.wantKeys(resp.GetKvs(), all[i]...)
		s.want("more", resp.GetMore(), i < len(all)-1)
		r.Key, r.Revision = append(slices.Clip(all[i][len(all[i])-1].Key), 0), cmp.Or(r.Revision, resp.GetHeader().GetRevision())
	})
}

// sortedBy asks for the highest hundredth. Keys that compare as equal may come in any order.
func sortedBy(target pb.RangeRequest_SortTarget, compare func(a, b *keyValue) int) func(*session, view) {
	return func(s *session, v view) {
		want := slices.SortedFunc(slices.Values(v.kvs), func(a, b *keyValue) int { return compare(b, a) })[:s.part(100)]
		r := &pb.RangeRequest{Key: allData.key, RangeEnd: allData.end, Revision: v.revision, Limit: int64(len(want)), SortTarget: target, SortOrder: pb.RangeRequest_DESCEND}
		s.timed(func() {
			got := call(s, s.kv.Range, r).GetKvs()
			s.want("the highest keys, in order", slices.EqualFunc(got, want, func(a, b *keyValue) bool { return compare(a, b) == 0 }), true)
		})
	}
}

// filtered asks for the tenth of the keys that changed last, except those that were created last.
func filtered(s *session, v view) {
	changes := slices.Sorted(slices.Values(mapped(v.kvs, func(kv *keyValue) int64 { return kv.ModRevision })))
	r := &pb.RangeRequest{Revision: v.revision, MinModRevision: changes[len(changes)*9/10], MaxCreateRevision: s.old}
	s.lists(1, r, slices.DeleteFunc(slices.Clone(v.kvs), func(kv *keyValue) bool {
		return kv.ModRevision < r.MinModRevision || kv.CreateRevision > r.MaxCreateRevision
	}))
}

func streamedList(s *session, v view) {
	s.timed(func() {
		stream, err := pb.NewKVClient(s.conn).RangeStream(s.ctx, &pb.RangeRequest{Key: allData.key, RangeEnd: allData.end, Revision: v.revision})
		if !s.ok(err) {
			return
		}
		var got []*keyValue
		for {
			part, err := stream.Recv()
			if errors.Is(err, io.EOF) || !s.ok(err) {
				break
			}
			got = append(got, part.GetRangeResponse().GetKvs()...)
		}
		s.wantKeys(got, v.kvs...)
	})
}

func txnsOfGets(s *session, v view) {
	s.repeat(s.part(1000), func(int) {
		want := several(min(100, max(2, s.small/10)), func() *keyValue { return s.oneOf(v.kvs) })
		ops := mapped(want, func(kv *keyValue) *pb.RequestOp { return reading(&pb.RangeRequest{Key: kv.Key, Revision: v.revision}) })
		answers := call(s, s.kv.Txn, &pb.TxnRequest{Success: ops}).GetResponses()
		s.wantKeys(slices.Concat(mapped(answers, func(r *pb.ResponseOp) []*keyValue { return r.GetResponseRange().GetKvs() })...), want...)
	})
}

func comparesAll(c *pb.Compare) func(*session) {
	c.Key, c.RangeEnd = allData.key, allData.end
	return func(s *session) {
		s.timed(func() {
			s.want("succeeded", call(s, s.kv.Txn, &pb.TxnRequest{Compare: []*pb.Compare{c}}).GetSucceeded(), true)
		})
	}
}

// hashes checks that a revision's hash is the same in each round and by each way. The two stores' hashes differ.
func hashes(s *session, v view) {
	var hash uint32
	s.timed(func() { hash = call(s, s.maintenance.HashKV, &pb.HashKVRequest{Revision: v.revision}).GetHash() })
	s.want("a hash", hash != 0, true)
	if v.revision != 0 {
		s.want("the hash", hash, fixture(s, "hash", func() uint32 { return hash }))
	}
}

// saveSnapshot checks the SHA-256 with which a snapshot ends.
func (s *session) saveSnapshot(to io.Writer) {
	stream := call(s, s.maintenance.Snapshot, &pb.SnapshotRequest{})
	var file []byte
	for s.err == nil {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) || !s.ok(err) {
			break
		}
		file = append(file, part.Blob...)
	}
	end := max(0, len(file)-sha256.Size)
	sum := sha256.Sum256(file[:end])
	s.want("the snapshot is intact", bytes.Equal(sum[:], file[end:]), true)
	s.want("the snapshot has room for the values", len(file) > len(s.now)*s.bytes, true)
	_, err := to.Write(file)
	s.ok(err)
}

// existing creates n keys.
func (s *session) existing(in span, n int) [][]byte {
	keys := s.newKeys(in, n)
	s.write(s.puts(keys))
	return keys
}

// wantStored reads a key that an operation has written.
func (s *session) wantStored(key []byte) {
	s.wantKeys(call(s, s.kv.Range, &pb.RangeRequest{Key: key}).GetKvs(), s.byKey[string(key)])
}

func (s *session) putEach(keys [][]byte, like *pb.PutRequest) {
	s.repeat(len(keys), func(i int) {
		r := proto.CloneOf(like)
		if r.Key = keys[i]; !r.IgnoreValue {
			r.Value = s.value()
		}
		resp := call(s, s.kv.Put, r)
		s.wrote(resp.GetHeader())
		e := s.notePut(r)
		if r.IgnoreValue {
			e.Kv.Value = e.PrevKv.Value
		}
		if r.PrevKv {
			s.wantKeys([]*keyValue{resp.GetPrevKv()}, e.PrevKv)
		}
	})
	s.wantStored(keys[s.rand.IntN(len(keys))])
}

func comparesAndPuts(s *session) {
	keys := s.existing(s.scratch(), s.part(200))
	s.repeat(len(keys), func(i int) {
		s.want("succeeded", call(s, s.kv.Txn, putIf(keys[i], s.value(), s.byKey[string(keys[i])].ModRevision)).GetSucceeded(), true)
	})
}

func deletesEach(s *session) {
	keys := s.existing(s.scratch(), s.part(200))
	s.repeat(len(keys), func(i int) {
		s.want("deleted", call(s, s.kv.DeleteRange, &pb.DeleteRangeRequest{Key: keys[i]}).GetDeleted(), int64(1))
	})
}

func deletesPrefix(prev bool) func(*session) {
	return func(s *session) {
		in := s.scratch()
		kvs := inKeyOrder(keysOf(s.write(s.puts(s.newKeys(in, s.part(10))))))
		s.timed(func() {
			resp := call(s, s.kv.DeleteRange, &pb.DeleteRangeRequest{Key: in.key, RangeEnd: in.end, PrevKv: prev})
			s.want("deleted", int(resp.GetDeleted()), len(kvs))
			if prev {
				s.wantKeys(resp.GetPrevKvs(), kvs...)
			}
		})
		s.wantCount(in, 0)
	}
}

// compacts removes one version of a tenth as many keys as the store was filled with.
func compacts(s *session) {
	compact := func() { call(s, s.kv.Compact, &pb.CompactionRequest{Revision: s.revision, Physical: true}) }
	keys := s.existing(s.scratch(), s.part(10))
	fixture(s, "no earlier history", func() bool { compact(); return true })
	before := s.revision
	s.write(s.puts(keys))
	s.timed(compact)
	_, err := s.kv.Range(s.ctx, &pb.RangeRequest{Key: keys[0], Revision: before})
	s.want("a read of a compacted revision fails", err != nil, true)
	s.wantStored(keys[0])
}
