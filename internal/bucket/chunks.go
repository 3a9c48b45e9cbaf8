package bucket

import (
	"context"
	"fmt"
	"sync"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// decoders limits how many decoded chunks are held at once. Each may take datafile.MaxChunkSize of memory.
	decoders = 4
	// prefetchBytes limits how much is downloaded ahead of the current chunk.
	prefetchBytes = 32 << 20
	// maxObject is the largest possible chunk object. Compression expands data only slightly, at worst.
	maxObject = datafile.MaxChunkSize + datafile.MaxChunkSize/64
)

// Chunk is the decoded content of a slot.
type Chunk struct {
	File
	Header  datafile.Header
	Records []record.Record // empty for a tombstone
	Body    []byte          // the object as it is stored
	// Err is set instead of Header, Records and Body if the object is missing (objectstore.ErrNotFound), damaged
	// (datafile.ErrCorrupt), in an unknown format (datafile.ErrUnsupported), or under the wrong key
	// (objectlog.ErrMisplaced).
	Err error
}

// Last returns the position of the last record. The chunk must have records.
func (c *Chunk) Last() record.Pos { return c.Records[len(c.Records)-1].Pos() }

// download is a chunk in the pipeline.
type download struct {
	*objectlog.Download[File]
	chunk   Chunk
	decoded chan struct{} // closed when chunk is complete
	decoder *datafile.ChunkDecoder
}

// ReadChunks calls fn for each chunk, in order, on the caller's goroutine. It stops at the first error from fn or
// object storage, or at datafile.ErrKey. It downloads and decodes several chunks in parallel, and waits for its
// goroutines before it returns.
func ReadChunks(ctx context.Context, st objectstore.Store, files []File, fn func(*Chunk) error) error {
	return readChunks(ctx, st, files, false, fn)
}

// ScanChunks is ReadChunks without an allocation for each record: a chunk's records, with
// their keys and values, are valid only until fn returns.
func ScanChunks(ctx context.Context, st objectstore.Store, files []File, fn func(*Chunk) error) error {
	return readChunks(ctx, st, files, true, fn)
}

func readChunks(ctx context.Context, st objectstore.Store, files []File, reuse bool, fn func(*Chunk) error) error {
	ctx, cancel := context.WithCancel(ctx)
	keys := encryption.Keys(ctx, st)
	p := &pipeline{keys: keys, idle: make(chan *datafile.ChunkDecoder, decoders), decoding: make(chan *download, decoders)}
	p.fetching = objectlog.Prefetch(ctx, objectlog.PrefetchSource[File]{
		List: func(_ context.Context, add func(File, int64) error) error {
			for _, f := range files {
				if err := add(f, f.Size); err != nil {
					return err
				}
			}
			return nil
		},
		Get:    func(ctx context.Context, f File) ([]byte, error) { return get(ctx, st, f) },
		Memory: prefetchBytes,
	})
	defer p.fetching.Close()
	for range decoders {
		if reuse {
			p.idle <- &datafile.ChunkDecoder{Keys: keys}
		} else {
			p.idle <- nil
		}
	}
	p.wg.Go(func() { p.decode(ctx) })
	err := p.consume(fn)
	if err == nil {
		err = context.Cause(ctx) // cancellation may have ended the pipeline early
	}
	cancel()
	p.wg.Wait()
	return err
}

// pipeline takes chunks through its stages in order: fetch, decode, consume.
type pipeline struct {
	keys     datafile.Keys
	wg       sync.WaitGroup
	fetching *objectlog.Prefetcher[File]
	idle     chan *datafile.ChunkDecoder // the idle decoders; a nil decoder means that each record is allocated separately
	decoding chan *download
}

func (p *pipeline) decode(ctx context.Context) {
	defer close(p.decoding)
	for fetch := range p.fetching.All() {
		d := &download{Download: fetch, chunk: Chunk{File: fetch.Object}, decoded: make(chan struct{})}
		select {
		case d.decoder = <-p.idle:
		case <-ctx.Done():
			return
		}
		p.wg.Go(func() {
			defer close(d.decoded)
			var body []byte
			if body, d.chunk.Err = d.Wait(); d.chunk.Err == nil {
				d.chunk.decode(d.decoder, p.keys, body)
			}
		})
		p.decoding <- d // never blocks: the channel has one slot per decoder
	}
}

func (p *pipeline) consume(fn func(*Chunk) error) error {
	for d := range p.decoding {
		<-d.decoded
		if err := d.chunk.Err; err != nil && !Gone(err) && !objectlog.Damaged(err) {
			return err
		}
		if err := fn(&d.chunk); err != nil {
			return err
		}
		d.Release()
		p.idle <- d.decoder
	}
	return nil
}

func get(ctx context.Context, st objectstore.Store, f File) (body []byte, err error) {
	if f.Size > maxObject {
		return nil, fmt.Errorf("bucket: %q: %w: %d bytes, at most %d are possible", f.Key, datafile.ErrCorrupt, f.Size, maxObject)
	}
	err = retry.Request(ctx, func() error {
		body, _, err = objectstore.ReadAll(ctx, st, f.Key, maxObject)
		return err
	})
	return body, err
}

func (c *Chunk) decode(d *datafile.ChunkDecoder, keys datafile.Keys, body []byte) {
	decode := func(b []byte) (datafile.Header, []record.Record, error) { return datafile.DecodeChunkWithKeys(b, keys) }
	if d != nil {
		decode = d.Decode
	}
	h, recs, err := decode(body)
	switch {
	case err != nil:
		c.Err = fmt.Errorf("bucket: %q: %w", c.Key, err)
	case len(recs) > 0 && recs[0].Revision != c.Revision:
		c.Err = &objectlog.ChainError{Kind: objectlog.ErrMisplaced, Key: c.Key, Err: fmt.Errorf("its first revision is %d", recs[0].Revision)}
	default:
		c.Header, c.Records, c.Body = h, recs, body
	}
}
