// Package objectlog is the chain of chunks in object storage: the system of record,
// and the one place where a race between Primaries is decided. DESIGN.md has the
// reasons; the rules are in chain.go.
package objectlog

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Log reads the chain and makes its writers. It holds no state of its own and is safe
// for concurrent use.
type Log struct {
	store     objectstore.Store
	logger    hclog.Logger
	metrics   *Metrics
	readAhead int64
	won       func(ChunkInfo)
	newID     func() datafile.ChunkID
}

// Options of a Log. The zero value works.
type Options struct {
	Logger  hclog.Logger // nil = none
	Metrics *Metrics     // nil = not registered

	// ReadAhead bounds the bytes of chunks that Read holds beyond the one it is
	// passing on; 0 = 32 MiB, eight full chunks.
	ReadAhead int64

	// Won is called with each chunk that a Writer has appended. It must not block. nil: nobody is told.
	Won func(ChunkInfo)
}

const (
	defaultReadAhead = 32 << 20
	// maxChunkObject bounds the object of one chunk: nothing compresses to more than
	// its own size and a little.
	maxChunkObject = datafile.MaxChunkSize + datafile.MaxChunkSize/128 + datafile.MaxHeaderSize
)

// New makes a Log over store.
func New(store objectstore.Store, o Options) *Log {
	l := &Log{store: store, logger: o.Logger, metrics: o.Metrics, readAhead: o.ReadAhead, won: o.Won, newID: randomID}
	if l.logger == nil {
		l.logger = hclog.NewNullLogger()
	}
	if l.metrics == nil {
		l.metrics = NewMetrics(nil)
	}
	if l.readAhead <= 0 {
		l.readAhead = defaultReadAhead
	}
	return l
}

// Store returns the store that holds the log.
func (l *Log) Store() objectstore.Store { return l.store }

// Chunk is one chunk of the chain, verified.
type Chunk struct {
	Header  datafile.Header
	Info    ChunkInfo
	Records []record.Record
}

// ChunkInfo says what and whose a chunk is.
type ChunkInfo struct {
	Key       string
	First     record.Revision
	Last      record.Pos   // of its last record
	Epoch     record.Epoch // the header's: of the Primary's term that uploaded it
	LeaderID  string
	ID        datafile.ChunkID
	Records   int
	Size      int64 // bytes of the object
	CreatedAt time.Time
	KeyID     datafile.KeyID // of the data key; zero: the chunk is plain
}

// End is where the chain ends.
type End struct {
	// Last is the position of the chain's last record; zero for an empty chain.
	Last record.Pos
	// HeaderEpoch is the highest header epoch that was seen.
	HeaderEpoch record.Epoch
	// Chunk is the chain's last chunk; zero if the chain is empty, or if it ends in a
	// snapshot whose chunks are gone.
	Chunk ChunkInfo
}

// readAttempts bounds how often a read is tried.
const readAttempts = retry.Attempts

func pause(ctx context.Context, n int) error { return retry.Pause(ctx, n) }

// retry does a read until it succeeds, fails for good, was tried for long enough
// (attempts 0: no bound), or ctx ends.
func (l *Log) retry(ctx context.Context, op string, attempts int, fn func() error) error {
	return retry.Do(ctx, attempts, func(attempt int, err error) {
		l.metrics.retries.WithLabelValues(op).Inc()
		l.logger.Warn("object storage is unavailable, trying again", "event", logevent.ObjectLogRetry, "op", op, "attempt", attempt, "error", err)
	}, fn)
}
