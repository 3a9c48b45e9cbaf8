package kvbase

import (
	"context"

	"github.com/netsy-io/netsy/pkg/record"
)

// WantedValue names the value of a record, and the place that receives a copy of it.
type WantedValue struct {
	Pos  Pos
	Size int64 // in bytes; it only decides how many values are read at once
	Into *[]byte
}

// Reading says for whom values are read. The zero value is a client's request.
type Reading struct {
	// Sequenced marks a read for which all writes wait. It never queues behind clients. The caller reads its newest
	// state, which no compaction can overtake, so a missing value is damage.
	Sequenced bool
	// Pace, if set, is called before each batch of values, with the batch's size. It may wait, or end the read with an error.
	Pace func(ctx context.Context, bytes int64) error
}

// A Replayer builds a state from the records of the history, which it gets in order.
type Replayer interface {
	// Restart tells the Replayer to drop its state, because the records that continue it are purged, or because it is
	// empty. The whole history follows: one record for each key that exists at the purged revision, then all later ones.
	Restart(purged record.Revision)
	// Apply takes the next record. The entry is valid until Apply returns. Meanwhile, read returns the whole record.
	Apply(e *Entry, read func() (*record.Record, error)) error
}
