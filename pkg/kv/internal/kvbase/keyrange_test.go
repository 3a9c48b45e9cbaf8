package kvbase

import (
	"fmt"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func TestKeyRangeCovers(t *testing.T) {
	keys := []string{"a", "a\x00", "b", "c", "d"}
	var ranges []KeyRange
	for i, key := range keys[:4] {
		for _, end := range append([]string{"", "\x00"}, keys[i+1:]...) {
			ranges = append(ranges, NewKeyRange([]byte(key), []byte(end)))
		}
	}
	for _, r := range ranges {
		for _, other := range ranges {
			want := true
			for _, key := range keys {
				for _, k := range [][]byte{[]byte(key), []byte(key + "z")} {
					want = want && (r.Contains(k) || !other.Contains(k))
				}
			}
			testutil.Equal(t, fmt.Sprintf("whether %q covers %q", [][]byte{r.Key, r.End}, [][]byte{other.Key, other.End}), r.Covers(other), want)
		}
	}
}
