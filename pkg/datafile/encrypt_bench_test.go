package datafile

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// halfCompressible returns n records of 2 KB, whose values compress to half their size.
func halfCompressible(n int) []record.Record {
	rng, recs := rand.NewChaCha8([32]byte{}), make([]record.Record, n)
	for i := range recs {
		noise := make([]byte, 1000)
		_, _ = rng.Read(noise)
		recs[i] = record.Record{
			Revision: record.Revision(i + 1), Epoch: 7, Key: fmt.Appendf(nil, "/registry/pods/default/pod-%d", i),
			Value: hex.AppendEncode(nil, noise), Version: 1,
		}
	}
	return recs
}

// BenchmarkEncryption does the same work on a plain and on an encrypted file in turns, and reports the ratio and the
// difference of their shortest times, which other processes disturb least. It measures this package alone, which is a
// small part of a write or a start. test/bench compares whole clusters.
func BenchmarkEncryption(b *testing.B) {
	compare := func(name string, work func(*Key) error) {
		b.Run(name, func(b *testing.B) {
			var took [2][]float64
			for b.Loop() {
				for i, key := range []*Key{nil, testKey} {
					began := time.Now()
					if err := work(key); err != nil {
						b.Fatal(err)
					}
					took[i] = append(took[i], float64(time.Since(began)))
				}
			}
			plain, encrypted := slices.Min(took[0]), slices.Min(took[1])
			b.ReportMetric(encrypted/plain, "encrypted/plain")
			b.ReportMetric(encrypted-plain, "added-ns")
		})
	}
	for _, n := range []int{1, 64, 256} {
		recs := halfCompressible(n)
		compare(fmt.Sprintf("write a chunk of %d", n), func(key *Key) error {
			_, err := EncryptChunk(key, Header{Epoch: 7}, recs)
			return err
		})
	}
	recs := halfCompressible(256)
	var plain bytes.Buffer
	w := NewWriter(&plain, Header{Kind: Snapshot, RecordsCount: int64(len(recs)), Epoch: 7})
	for i := range recs {
		_ = w.Write(&recs[i]) // Close repeats the error
	}
	if _, err := w.Close(); err != nil {
		b.Fatal(err)
	}
	files := map[*Key][]byte{nil: plain.Bytes(), testKey: mustEncrypt(b, randomSalt(), plain.Bytes(), recs)}
	compare("read a snapshot", func(key *Key) error {
		r, err := NewReaderWithKeys(bytes.NewReader(files[key]), testKeys)
		for err == nil {
			_, err = r.Next()
		}
		if err == io.EOF {
			return nil
		}
		return err
	})
}
