package remote

import (
	"errors"
	"testing"
)

func TestJudgeHashes(t *testing.T) {
	usual := memberHash{compacted: 5, revision: 9, hash: 1}
	for odd, want := range map[memberHash]error{
		usual:                                 nil,
		{compacted: 5, revision: 9, hash: 2}:  ErrMembersDiffer,
		{revision: 8}:                         ErrMembersDiffer,
		{compacted: 6, revision: 9, hash: 2}:  errIncomparable,
		{compacted: 5, revision: 10, hash: 2}: errIncomparable,
	} {
		for i := range 3 {
			hashes := []memberHash{usual, usual, usual}
			hashes[i] = odd
			if got := judgeHashes(hashes, 9); !errors.Is(got, want) {
				t.Errorf("%v: got %v, want %v", hashes, got, want)
			}
		}
	}
}
