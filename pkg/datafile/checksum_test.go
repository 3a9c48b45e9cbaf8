package datafile

import (
	"hash/crc64"
	"math/rand/v2"
	"testing"
)

func TestChecksumIsTheStandardLibrarys(t *testing.T) {
	data := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{}).Read(data)
	check := func(b []byte) {
		if got, want := checksum(b), crc64.Checksum(b, crcTable); got != want {
			t.Fatalf("%d bytes: %016x, want %016x", len(b), got, want)
		}
	}
	for n := range 1100 {
		check(make([]byte, n))
		for offset := range 17 {
			check(data[offset:][:n])
		}
	}
	check(data)
}

func TestExtendChecksum(t *testing.T) {
	data := make([]byte, 1<<24+1000)
	rand.NewChaCha8([32]byte{}).Read(data)
	lengths := []int{65535, 65536, 70_001, 1<<24 + 300}
	for n := range 600 {
		lengths = append(lengths, n)
	}
	for _, n := range lengths {
		first := n % 11
		b := data[first:][:n]
		if got, want := extendChecksum(checksum(data[:first]), b, checksum(b)), checksum(data[:first+n]); got != want {
			t.Errorf("%d bytes after %d: %016x, want %016x", n, first, got, want)
		}
	}
}

func BenchmarkExtendChecksum(b *testing.B) {
	body := make([]byte, 2100)
	crc := checksum(body)
	b.Run("combined", func(b *testing.B) {
		for b.Loop() {
			extendChecksum(crc, body, crc)
		}
	})
	b.Run("summed again", func(b *testing.B) {
		for b.Loop() {
			checksum(body)
		}
	})
}
