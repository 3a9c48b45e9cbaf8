package compress

import (
	"bytes"
	"testing"
)

// FuzzSplice joins gaps and values that repeat each other, so that a copy across a seam would show.
func FuzzSplice(f *testing.F) {
	f.Add([]byte("/registry/pods/"), sample(500, 2000))
	f.Add([]byte(nil), bytes.Repeat([]byte("ab"), 1000))
	f.Add(sample(100, 5000), sample(100, 5000))
	f.Fuzz(func(t *testing.T, gap, value []byte) {
		var data []byte
		var parts []Part
		for _, v := range [][]byte{value, bytes.Repeat(gap, 100), append(gap, value...)} {
			data = append(append(data, gap...), v...)
			if compressed, pays := Append(nil, v); pays {
				parts = append(parts, Part{len(data) - len(v), len(data), compressed})
			}
		}
		data = append(data, gap...)
		spliced, spans := new(Splicer).Splice([]byte("x"), data, parts)
		if got, err := Decode(nil, spliced[1:]); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("got %d bytes and %v, want the %d original bytes", len(got), err, len(data))
		}
		for i, p := range parts {
			if got, err := Extract(spliced, spans[i], p.To-p.From); err != nil || !bytes.Equal(got, p.Compressed) {
				t.Fatalf("part %d: got %d bytes and %v, want the %d compressed bytes", i, len(got), err, len(p.Compressed))
			}
		}
	})
}
