package replication

import (
	"bytes"
	"errors"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// Records are compressed from the store as from the ring.
func TestCompressedRecords(t *testing.T) {
	p := newNode(t, "p")
	f := p.term(1)
	f.ring.limit = 1
	value := bytes.Repeat([]byte("container "), 1000)
	put := func(rev record.Revision) []record.Record {
		return []record.Record{{Revision: rev, Epoch: 1, Key: []byte("k"), Value: value}}
	}
	f.Send(put(2))
	p.store(put(2))
	f.Stored(2)
	f.Send(put(3)) // stays in the ring, because it is not stored
	r := dialRaw(t, f, "r")
	r.join(record.Pos{Epoch: 1, Revision: 1})
	var elements [][]byte
	for len(elements) < 2 {
		elements = append(elements, r.next().Records...)
	}
	e, err := decode(elements)
	testutil.Must(t, err)
	for i, element := range elements {
		testutil.Equal(t, "compressed", len(element) < len(value)/10, true)
		testutil.Equal(t, "value", string(e.recs[i].Value), string(value))
	}
}

func TestDamagedCompressedRecord(t *testing.T) {
	if _, err := decode([][]byte{{compressedMark, 100, 1}}); !errors.Is(err, ErrProtocol) {
		t.Errorf("got %v, want ErrProtocol", err)
	}
}
