package etcdsnap

import (
	"encoding/binary"
	"slices"
	"testing"
)

// walEntry is a WAL's record of a Raft entry with an empty request in the given field: 4 is a put, 3 a read.
func walEntry(index, request byte) []byte {
	rec := []byte{1 << 3, 2, 3<<3 | 2, 6, 3 << 3, index, 4<<3 | 2, 2, request<<3 | 2, 0}
	return slices.Concat(binary.LittleEndian.AppendUint64(nil, 0x86<<56|10), rec, make([]byte, 6))
}

func TestPendingWrites(t *testing.T) {
	wal := slices.Concat(walEntry(1, 4), walEntry(2, 4), walEntry(3, 4), walEntry(4, 4), walEntry(3, 3))
	if got, err := appendPending(nil, append(wal, make([]byte, 64)...), 1); err != nil || !slices.Equal(got, []uint64{2}) {
		t.Errorf("%v, %v; want only the put that is neither applied nor replaced", got, err)
	}
	if _, err := appendPending(nil, wal[:len(wal)-9], 9); err == nil {
		t.Error("a WAL that is cut off counts as applied")
	}
}

func FuzzWAL(f *testing.F) {
	f.Add(slices.Concat(walEntry(2, 4), walEntry(3, 4)))
	f.Fuzz(func(t *testing.T, wal []byte) {
		if got, _ := appendPending(nil, wal, 2); !slices.IsSorted(got) || len(got) > 0 && got[0] <= 2 {
			t.Errorf("pending: %v", got)
		}
	})
}
