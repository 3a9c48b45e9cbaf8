package datafile

import (
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
)

// chunkEncoder holds the compressor and the buffers that are reused for each chunk.
type chunkEncoder struct {
	zstd        *zstd.Encoder
	body, frame []byte // scratch buffers, like the Writer fields of the same names
	file        pieces
	first       []byte // the first piece of the file buffer, kept for reuse
}

// idleChunkEncoder holds the shared encoder while it is idle. One is enough, because a process writes one chunk at a
// time.
var idleChunkEncoder = func() chan *chunkEncoder {
	idle := make(chan *chunkEncoder, 1)
	idle <- newChunkEncoder()
	return idle
}()

// chunkWindow is the zstd window size for chunks. The encoder retains twice this much for the life of the process. The
// fastest level's hash table has 32768 entries, most of which are overwritten within this distance, so a larger window
// doesn't make 1 MiB chunks any smaller.
const chunkWindow = 512 << 10

func newChunkEncoder() *chunkEncoder {
	e := must(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(chunkWindow)))
	return &chunkEncoder{zstd: e, first: make([]byte, 0, pieceSize)}
}

// takeChunkEncoder returns the shared encoder, or a temporary one if that is in use.
func takeChunkEncoder() (e *chunkEncoder, putBack func()) {
	select {
	case e = <-idleChunkEncoder:
		return e, func() {
			e.file = nil
			if cap(e.body) > maxIdleBuffer {
				e.body, e.frame = nil, nil
			}
			idleChunkEncoder <- e
		}
	default:
		return newChunkEncoder(), func() {}
	}
}

// maxIdleBuffer is the largest record buffer that the idle encoder retains.
const maxIdleBuffer = 64 << 10

// parallelWindow is half of the default window, because each worker takes four windows at a time.
const parallelWindow = 4 << 20

// newStreamEncoder returns an encoder for a snapshot, which is written once but read at every startup. With one
// worker, it runs in the caller's goroutine and needn't be stopped. Several workers still write one frame.
func newStreamEncoder(w io.Writer, workers int) *zstd.Encoder {
	options := []zstd.EOption{zstd.WithEncoderLevel(zstd.SpeedDefault), zstd.WithEncoderConcurrency(max(workers, 1))}
	if workers > 1 {
		options = append(options, zstd.WithConcurrentBlocks(true), zstd.WithWindowSize(parallelWindow))
	}
	return must(zstd.NewWriter(w, options...))
}

// idleDecoders is the size of the decoder pool. Allocating a decoder's tables and window costs far more than decoding a
// small chunk.
const idleDecoders = 4

// decoders is the pool of idle decoders. They are created at package initialization, so that their channels never
// belong to a test's synctest bubble. They run in the caller's goroutine.
var decoders = func() chan *zstd.Decoder {
	idle := make(chan *zstd.Decoder, idleDecoders)
	for range idleDecoders {
		idle <- newDecoder()
	}
	return idle
}()

func newDecoder() *zstd.Decoder {
	return must(zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow)))
}

// takeDecoder returns an idle decoder from the pool, or creates a new one. putBack reports whether the caller must
// return it to the pool. A snapshot always gets a new decoder, because a pooled decoder would retain the snapshot's 8
// MiB window for the life of the process.
func takeDecoder(kind Kind) (d *zstd.Decoder, putBack bool) {
	if kind == Snapshot {
		return newDecoder(), false
	}
	select {
	case d = <-decoders:
		return d, true
	default:
		return newDecoder(), false
	}
}

// must wraps constructors that fail only on invalid options, which are constants in this package.
func must[T any](v T, err error) T {
	if err != nil {
		panic(fmt.Sprintf("datafile: invalid options: %v", err))
	}
	return v
}
