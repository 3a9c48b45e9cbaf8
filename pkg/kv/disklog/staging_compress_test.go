package disklog

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/netsy-io/netsy/pkg/base/compress"
	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

// A part stays intact however far the compression gets, and the caller may stop after any part.
func TestCompressAhead(t *testing.T) {
	var recs []record.Record
	for i, letter := range "abcdefghijkl" {
		recs = append(recs, rec(1, 1, "k", strings.Repeat(string(letter), i%4*700)))
	}
	testutil.Bubble(t, func(t *testing.T) {
		for stopAt := 3; stopAt <= len(recs)+3; stopAt += 3 {
			seen := 0
			for part := range compressAhead(slices.Chunk(recs, 3), new([2]compressedPart)) {
				synctest.Wait()
				for i := range part.records {
					if want, _ := compress.Append(nil, recs[seen].Value); !bytes.Equal(part.value(i), want) {
						t.Fatalf("value %d is %q, want %q", seen, part.value(i), want)
					}
					seen++
				}
				if seen == stopAt {
					break
				}
			}
			if want := min(stopAt, len(recs)); seen != want {
				t.Errorf("got %d records, want %d", seen, want)
			}
		}
	})
}
