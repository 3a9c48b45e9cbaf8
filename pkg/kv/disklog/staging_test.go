package disklog

import (
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/record"
)

func TestParts(t *testing.T) {
	var recs []record.Record
	for _, size := range []int{500, 500, 400, 601, 2000, 200} {
		r := rec(1, 1, "", "")
		r.Value = []byte(strings.Repeat("v", size-block.SpaceOf(&r)))
		recs = append(recs, r)
	}
	var got []int
	for part := range parts(recs, 1000) {
		got = append(got, len(part))
	}
	if want := []int{2, 1, 1, 1, 1}; !slices.Equal(got, want) {
		t.Errorf("parts of %v records, want %v", got, want)
	}
}
