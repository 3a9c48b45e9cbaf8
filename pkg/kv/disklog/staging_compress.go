package disklog

import (
	"iter"
	"sync"

	"github.com/netsy-io/netsy/pkg/base/compress"
	"github.com/netsy-io/netsy/pkg/record"
)

// compressedPart holds records with their compressed values, in reusable memory.
type compressedPart struct {
	records []record.Record
	bytes   []byte
	offsets []int // of each value in bytes, and of the end
}

// fill replaces the contents of p, and returns p.
func (p *compressedPart) fill(recs []record.Record) *compressedPart {
	p.records = recs
	p.bytes = p.bytes[:0]
	p.offsets = append(p.offsets[:0], 0)
	for i := range recs {
		p.bytes, _ = compress.Append(p.bytes, recs[i].Value)
		p.offsets = append(p.offsets, len(p.bytes))
	}
	return p
}

// value is empty if compressing the i-th value doesn't pay.
func (p *compressedPart) value(i int) []byte { return p.bytes[p.offsets[i]:p.offsets[i+1]] }

// compressAhead compresses the next part while the caller stores one, which takes about as long.
func compressAhead(parts iter.Seq[[]record.Record], buffers *[2]compressedPart) iter.Seq[*compressedPart] {
	return func(yield func(*compressedPart) bool) {
		ready := make(chan *compressedPart) // unbuffered, so that the other buffer is free after a send
		stopped := make(chan struct{})
		var compressing sync.WaitGroup
		defer compressing.Wait()
		defer close(stopped)
		compressing.Go(func() {
			defer close(ready)
			turn := 0
			for recs := range parts {
				select {
				case ready <- buffers[turn].fill(recs):
					turn = 1 - turn
				case <-stopped:
					return
				}
			}
		})
		for part := range ready {
			if !yield(part) {
				return
			}
		}
	}
}
