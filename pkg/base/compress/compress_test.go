package compress

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"testing"
)

// sample returns random bytes, followed by zeros.
func sample(random, zeros int) []byte {
	b := make([]byte, random+zeros)
	rand.NewChaCha8([32]byte{}).Read(b[:random])
	return b
}

func TestOnlyWhatPaysIsCompressed(t *testing.T) {
	for _, c := range []struct {
		random, zeros int
		want          bool
	}{
		{0, 0, false}, {0, minSize - 1, false}, {0, minSize, true}, {0, maxSize + 1, false},
		{10_000, 0, false}, {9_000, 1_000, false}, {8_000, 2_000, true},
	} {
		out, got := Append([]byte("x"), sample(c.random, c.zeros))
		if got != c.want || out[0] != 'x' || got != (len(out) > 1) {
			t.Errorf("%+v: got %v and %d bytes", c, got, len(out))
		}
	}
}

func TestDecodeRefusesAHugeSize(t *testing.T) {
	_, err := Decode(nil, binary.AppendUvarint(nil, maxSize+1))
	if err == nil || !strings.Contains(err.Error(), "claims") {
		t.Errorf("got %v, want a refusal of the size", err)
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add(sample(500, 2000))
	f.Fuzz(func(t *testing.T, value []byte) {
		_, _ = Decode(nil, value) // must not panic
		if out, compressed := Append(nil, value); compressed {
			if got, err := Decode(nil, out); err != nil || !bytes.Equal(got, value) {
				t.Fatalf("got %d bytes and %v, want the %d original bytes", len(got), err, len(value))
			}
		}
	})
}

// BenchmarkMicroIncompressible measures the attempt to compress an encrypted value of 10 KB.
func BenchmarkMicroIncompressible(b *testing.B) {
	var scratch []byte
	value := sample(10_000, 0)
	for b.Loop() {
		scratch, _ = Append(scratch[:0], value)
	}
}
