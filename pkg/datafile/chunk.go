package datafile

import (
	"bytes"
	"io"

	"github.com/netsy-io/netsy/pkg/record"
)

// EncodeChunk encodes recs as a chunk. It sets the header's Kind and RecordsCount, and chooses a Compression if none is
// set. The output is deterministic.
func EncodeChunk(h Header, recs []record.Record) ([]byte, error) {
	return encodeChunk(h, recs, func(h Header, body pieces) ([]byte, error) {
		var buf [256]byte
		head := appendHeader(buf[:0], &h)
		file := append(make([]byte, 0, len(head)+body.size()), head...)
		for _, piece := range body {
			file = append(file, piece...)
		}
		return file, nil
	})
}

// encodeChunk completes h, encodes the body, and calls assemble to combine them into a file. The body is valid only
// during that call.
func encodeChunk(h Header, recs []record.Record, assemble func(h Header, body pieces) ([]byte, error)) ([]byte, error) {
	h.Kind, h.RecordsCount = Chunk, int64(len(recs))
	if h.Compression == 0 {
		h.Compression = chunkCompression(recs)
	}
	if err := checkNewHeader(&h); err != nil {
		return nil, err
	}
	e, putBack := takeChunkEncoder()
	defer putBack()
	e.file = pieces{e.first[:0]}
	w := Writer{header: h, order: newOrder(&h), out: &e.file, body: e.body, frame: e.frame}
	defer func() { e.body, e.frame = w.body, w.frame }()
	if h.Compression == Zstd {
		e.zstd.Reset(&e.file)
		w.zstd, w.out = e.zstd, e.zstd
	}
	size := maxFooterSize
	for i := range recs {
		if err := w.write(&recs[i]); err != nil {
			return nil, err
		}
		if size += len(w.frame); size > MaxChunkSize {
			return nil, refuse(place(w.count, h.RecordsCount), tooLarge(uint64(size), MaxChunkSize))
		}
	}
	if _, err := w.finish(); err != nil {
		return nil, err
	}
	return assemble(h, e.file)
}

// pieces buffers a file as a list of slices. Chunk sizes vary so much that a single buffer would either be copied as it
// grows, or be oversized and needlessly zeroed.
type pieces [][]byte

const pieceSize = 64 << 10

func (p *pieces) Write(b []byte) (int, error) {
	last := &(*p)[len(*p)-1]
	if len(*last)+len(b) > cap(*last) {
		*p = append(*p, make([]byte, 0, max(pieceSize, len(b))))
		last = &(*p)[len(*p)-1]
	}
	*last = append(*last, b...)
	return len(b), nil
}

func (p *pieces) size() (n int) {
	for _, piece := range *p {
		n += len(piece)
	}
	return n
}

// take moves the first len(b) bytes into b.
func (p *pieces) take(b []byte) {
	for len(b) > 0 {
		first := &(*p)[0]
		n := copy(b, *first)
		if b, *first = b[n:], (*first)[n:]; len(*first) == 0 {
			*p = (*p)[1:]
		}
	}
}

func chunkCompression(recs []record.Record) Compression {
	if contentSize(recs) > CompressAbove {
		return Zstd
	}
	return None
}

// contentSize returns the total size of the keys and values.
func contentSize(recs []record.Record) int {
	size := 0
	for i := range recs {
		size += recs[i].Size()
	}
	return size
}

// DecodeChunk decodes and verifies a whole chunk. It returns no records for a tombstone. The records don't alias b.
func DecodeChunk(b []byte) (Header, []record.Record, error) { return DecodeChunkWithKeys(b, nil) }

// DecodeChunkWithKeys is like DecodeChunk, but also accepts encrypted chunks. See NewReaderWithKeys.
func DecodeChunkWithKeys(b []byte, keys Keys) (Header, []record.Record, error) {
	return decodeChunk(b, keys, nil, nil)
}

// A ChunkDecoder decodes successive chunks into the same memory. It suits programs that read many records but retain
// few. The zero value is ready to use. It is not safe for concurrent use.
type ChunkDecoder struct {
	Keys Keys // for chunks that may be encrypted; see NewReaderWithKeys

	arena arena
	recs  []record.Record
}

// Decode is like DecodeChunk, but the records, including their keys and values, are valid only until the next call.
func (d *ChunkDecoder) Decode(b []byte) (Header, []record.Record, error) {
	d.arena.reset()
	h, recs, err := decodeChunk(b, d.Keys, &d.arena, d.recs[:0])
	if err != nil {
		return DecodeChunkWithKeys(b, d.Keys) // decode again without the arena, to report exactly the same error
	}
	d.recs = recs
	return h, recs, nil
}

// decodeChunk decodes a chunk and appends its records to recs. If the arena is nil, each record is allocated
// separately.
func decodeChunk(b []byte, keys Keys, a *arena, recs []record.Record) (Header, []record.Record, error) {
	r, err := newReader(bytes.NewReader(b), keys, min(len(b), bufferSize))
	if err != nil {
		return Header{}, nil, err
	}
	if r.header.Kind != Chunk {
		r.Close()
		return r.header, nil, at("header", corrupt(ErrKind, "a %v where a chunk belongs", r.header.Kind))
	}
	r.budget, r.arena = MaxChunkSize, a
	if recs == nil {
		// Don't trust the header's count. Each record needs at least a length, a crc, a revision and a key.
		recs = make([]record.Record, 0, min(r.header.RecordsCount, int64(len(b))/8, 4096))
	}
	for {
		rec, err := r.Next()
		switch {
		case err == io.EOF:
			return r.header, recs, nil
		case err != nil:
			return r.header, nil, err
		}
		recs = append(recs, rec)
	}
}

// arena hands out memory from blocks that it keeps for the next chunk or batch.
type arena struct {
	blocks [][]byte
	used   int // number of blocks in use
	free   []byte
}

const (
	arenaBlock = 1 << 20
	// maxArenaItem bounds the space wasted at the end of a block. Larger messages are rare, and are allocated
	// separately.
	maxArenaItem = arenaBlock / 16
)

func (a *arena) reset() { a.used, a.free = 0, nil }

func (a *arena) take(n int) []byte {
	if n > len(a.free) {
		if a.used == len(a.blocks) {
			a.blocks = append(a.blocks, make([]byte, arenaBlock))
		}
		a.free = a.blocks[a.used]
		a.used++
	}
	b := a.free[:n:n]
	a.free = a.free[n:]
	return b
}
