package replication

import (
	"bytes"
	"errors"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/compress"
	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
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
	compressed, _ := compress.Append(nil, value)
	for seen := 0; seen < 2; {
		a := r.next()
		e, err := decode(a.Records)
		testutil.Must(t, errors.Join(err, takeCompressedValues(e.recs, a)))
		for i, element := range a.Records {
			testutil.Equal(t, "compressed", len(element) < len(value)/10, true)
			testutil.Equal(t, "value", string(e.recs[i].Value), string(value))
			testutil.Equal(t, "compressed value", string(e.recs[i].Compressed), string(compressed))
			seen++
		}
	}
}

func TestMisplacedCompressedValue(t *testing.T) {
	recs := []record.Record{{Value: make([]byte, 100)}}
	for _, numbers := range [][]uint32{{0}, {0, 1}, {1, 1, 2}, {0, 2, 2}, {0, 1, 201}, {0, 1, 100}} {
		a := &peerpb.Append{Records: [][]byte{make([]byte, 200)}, CompressedValues: numbers}
		if err := takeCompressedValues(recs, a); !errors.Is(err, ErrProtocol) {
			t.Errorf("%v: got %v, want ErrProtocol", numbers, err)
		}
	}
}

func TestDamagedCompressedRecord(t *testing.T) {
	if _, err := decode([][]byte{{compressedMark, 100, 1}}); !errors.Is(err, ErrProtocol) {
		t.Errorf("got %v, want ErrProtocol", err)
	}
}
