package replication

import (
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/kv/rangedel"
	"github.com/netsy-io/netsy/pkg/record"
)

// A large deletion reaches a replica as one element.
func TestLargeDeletion(t *testing.T) {
	keys := rangedel.Large
	p, r := newNode(t, "p"), newNode(t, "r")
	f := p.term(1)
	r.follow(1, newLink(t, f, "r")).mustAgree()

	var recs []record.Record
	for i := range keys {
		put := record.Record{Revision: 2, Sub: int32(i), Epoch: 1, Key: fmt.Appendf(nil, "d%05d", i), Created: true, CreateRevision: 2, Version: 1, CreatedAt: testNow, LeaderID: "p"}
		if _, err := p.w.Apply(&put); err != nil {
			t.Fatal(err)
		}
		recs = append(recs, put)
	}
	recs = append(recs, p.make(2, "before")...)
	_, ch, err := p.w.DeleteRange(&etcdserverpb.DeleteRangeRequest{Key: []byte("d"), RangeEnd: []byte("e")}, p.stamp)
	if err != nil || len(ch.Records) != 1 {
		t.Fatal(err)
	}
	recs = append(append(recs, ch.Records...), p.make(2, "after")...)
	f.Send(recs)
	p.store(recs)
	f.Stored(p.w.Revision())

	r.awaitAck(f, p.w.Revision())
	p.commit()
	r.awaitPublished(p.w.Revision())
	sameCopy(t, p, r)
	if n := r.st.Snapshot().Len(); n == 0 || n > 17 {
		t.Errorf("%d keys are left", n)
	}
	msgs, _ := gather([]*batch{newBatch(recs)}, 1, 2*maxAppend)
	if last := len(msgs); last != keys+2+1+2 || !rangedel.Is(msgs[keys+2]) {
		t.Errorf("%d elements", last)
	}
}
