package datafile_test

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

// A ChunkDecoder must match DecodeChunk, both for a sequence of chunks of varying sizes and with any bit flipped.
func TestChunkDecoder(t *testing.T) {
	var d datafile.ChunkDecoder
	compare := func(what string, b []byte) {
		t.Helper()
		wantHeader, want, wantErr := datafile.DecodeChunk(b)
		header, got, err := d.Decode(b)
		if fmt.Sprint(err) != fmt.Sprint(wantErr) || !reflect.DeepEqual(header, wantHeader) || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: %d records, %v; want %d, %v", what, len(got), err, len(want), wantErr)
		}
	}
	for _, compression := range []datafile.Compression{datafile.Zstd, datafile.None} {
		for _, c := range []struct{ records, size int }{{50, 60_000}, {3, 200_000}, {3, 10}} {
			recs := make([]record.Record, c.records)
			for i := range recs {
				recs[i] = record.Record{Revision: record.Revision(i + 1), Key: []byte("k"), Value: bytes.Repeat([]byte{byte(i)}, c.size)}
			}
			b, err := datafile.EncodeChunk(datafile.Header{Compression: compression}, recs)
			if err != nil {
				t.Fatal(err)
			}
			compare(fmt.Sprint(c), b)
			for bit := 0; c.size == 10 && bit < 8*len(b); bit++ {
				damaged := bytes.Clone(b)
				damaged[bit/8] ^= 1 << (bit % 8)
				compare(fmt.Sprint("bit ", bit), damaged)
			}
		}
	}
}
