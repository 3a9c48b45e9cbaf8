package crc

import (
	"hash/crc64"
	"math/rand/v2"
	"testing"
)

func TestUpdateIsTheStandardLibrarys(t *testing.T) {
	rng := rand.NewChaCha8([32]byte{})
	b := make([]byte, 1<<20)
	rng.Read(b)
	check := func(p []byte) {
		for _, sum := range []uint64{0, ^uint64(0), rng.Uint64()} {
			if got, want := Update(sum, p), crc64.Update(sum, table, p); got != want {
				t.Fatalf("Update(%#x, %d bytes) = %#x, want %#x", sum, len(p), got, want)
			}
		}
	}
	for offset := range 16 {
		for n := range 300 {
			check(b[offset:][:n])
		}
	}
	check(b)
}

func BenchmarkUpdate(b *testing.B) {
	p := make([]byte, 1100)
	b.Run("crc", func(b *testing.B) {
		for b.Loop() {
			Update(0, p)
		}
	})
	b.Run("hash", func(b *testing.B) {
		for b.Loop() {
			crc64.Update(0, table, p)
		}
	})
}
