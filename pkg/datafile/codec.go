package datafile

import (
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
)

// chunkEncoder holds the compressor and the buffers that are reused for each chunk.
type chunkEncoder struct {
	zstd        *zstd.Encoder
	body, frame []byte // see Writer
	file        pieces
	first       []byte // piece of the file
}

// idleChunkEncoder has the encoder that nobody uses: a process writes one chunk at a time.
var idleChunkEncoder = func() chan *chunkEncoder {
	idle := make(chan *chunkEncoder, 1)
	idle <- newChunkEncoder()
	return idle
}()

// chunkWindow is how far back a chunk's encoder looks. Twice as much is kept for as long as
// the process lives. The fastest level remembers 32768 places, and has overwritten
// most of them before so much is through: chunks of 1 MiB are as small as with a larger window.
const chunkWindow = 512 << 10

func newChunkEncoder() *chunkEncoder {
	e := must(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(chunkWindow)))
	return &chunkEncoder{zstd: e, first: make([]byte, 0, pieceSize)}
}

// takeChunkEncoder returns the idle encoder; or, if it is used, one for this use alone.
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

// maxIdleBuffer is the size beyond which the room for a record isn't kept.
const maxIdleBuffer = 64 << 10

// newStreamEncoder makes an encoder for a snapshot: written once, read by every start.
// Concurrency 1 means that it runs in its caller's goroutine and needs no stopping.
func newStreamEncoder(w io.Writer) *zstd.Encoder {
	return must(zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedDefault), zstd.WithEncoderConcurrency(1)))
}

// idleDecoders bounds the decoders that are kept: each holds tables and a window
// that cost far more to make than a small chunk costs to decode.
const idleDecoders = 4

// decoders are those that nobody uses. All were made with the package, not in a test's
// synctest bubble, to which their channels would belong. They run in their caller's
// goroutine.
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

// takeDecoder returns an idle decoder, to be put back, or a new one for this use alone. A snapshot always gets a new
// one, because an idle decoder would keep the snapshot's window of 8 MiB for as long as the process lives.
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

// must is for constructors that fail on invalid options alone, which are constants here.
func must[T any](v T, err error) T {
	if err != nil {
		panic(fmt.Sprintf("datafile: invalid options: %v", err))
	}
	return v
}
