// Package objectlog reads and extends the chain of chunks in object storage. The chain is the system of record, and
// decides every race between Primaries. See DESIGN.md for the reasoning, and chain.go for the rules.
package objectlog

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// Log reads the chain and creates its writers. It is stateless and safe for concurrent use.
//
// The chain has no index. Each chunk is an object whose key, its slot, is its first revision, and the next slot follows
// from the chunk's last revision. A chunk is created only if its slot is empty, so the store decides between two
// Primaries that want the same revision.
//
// Read follows the chain from a revision to its end. It downloads chunks ahead of its caller, and checks that each one
// continues the one before.
//
// The compactor frees the slots that snapshots cover, and a Primary that was paused may then win such a slot again. Its
// chunk has valid checksums, but is not history. So a read fails with ErrSuperseded if its slots may have been freed
// meanwhile, and a Writer checks its first slot against the snapshots.
type Log struct {
	store     objectstore.Store
	logger    hclog.Logger
	metrics   *Metrics
	readAhead int64
	won       func(ChunkInfo)
	newID     func() datafile.ChunkID
}

// Options configures a Log. The zero value is valid.
type Options struct {
	Logger  hclog.Logger // optional
	Metrics *Metrics     // optional

	// ReadAhead limits the bytes that Read downloads ahead of its caller. The default is 32 MiB, or eight full chunks.
	ReadAhead int64

	// Won, if set, is called with each chunk that a Writer has appended. It must not block.
	Won func(ChunkInfo)
}

const defaultReadAhead = 32 << 20

// New returns a Log backed by store.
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

// Chunk is a decoded and verified chunk.
type Chunk struct {
	Header  datafile.Header
	Info    ChunkInfo
	Records []record.Record
}

// ChunkInfo describes a chunk and its writer.
type ChunkInfo struct {
	Key       string
	First     record.Revision
	Last      record.Pos   // position of the last record
	Epoch     record.Epoch // epoch of the Primary that uploaded the chunk
	LeaderID  string
	ID        datafile.ChunkID
	Records   int
	Size      int64 // stored size in bytes
	CreatedAt time.Time
	KeyID     datafile.KeyID // the data key; zero if the chunk is not encrypted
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

// readAttempts is the retry limit for reads.
const readAttempts = retry.Attempts

func pause(ctx context.Context, n int) error { return retry.Pause(ctx, n) }

// retry calls retry.Do, and logs and counts each retry. If attempts is 0, there is no limit.
func (l *Log) retry(ctx context.Context, op string, attempts int, fn func() error) error {
	return retry.Do(ctx, attempts, func(attempt int, err error) {
		l.metrics.retries.WithLabelValues(op).Inc()
		l.logger.Warn("object storage is unavailable, trying again", "event", logevent.ObjectLogRetry, "op", op, "attempt", attempt, "error", err)
	}, fn)
}
