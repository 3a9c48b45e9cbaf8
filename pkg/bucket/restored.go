package bucket

import (
	"context"
	"encoding/json/v2"
	"errors"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// PredecessorKey holds a Predecessor. Every role may read below its prefix, and it is a leftover, so that a restore
// which is given up doesn't spoil the bucket.
const PredecessorKey = probePrefix + "predecessor"

const maxPredecessor = 64 << 10

// A Predecessor is the cluster that a restore into this bucket replaces. The restore stores it twice: before it
// retires that cluster, so that the cluster's processes wait here, and again before it publishes the snapshot.
type Predecessor struct {
	Bucket    string `json:"bucket"`     // for display
	HistoryID string `json:"history_id"` // empty if the cluster is too old to have one
	// Retired is set once the cluster has ended for good, with all of its acknowledged writes in its own bucket.
	Retired bool `json:"retired,omitzero"`
}

// Store writes p into the destination of a restore. Only a retired predecessor overwrites another, so a delayed request
// can't take the retirement back.
func (p Predecessor) Store(ctx context.Context, st objectstore.Store) error {
	body, err := json.Marshal(p)
	if err != nil {
		return err
	}
	cond := objectstore.IfAbsent()
	if p.Retired {
		cond = objectstore.Always()
	}
	return retry.Request(ctx, func() error {
		if _, err := st.Put(ctx, PredecessorKey, body, cond); !errors.Is(err, objectstore.ErrPreconditionFailed) {
			return err
		}
		return nil
	})
}

// Predecessor returns nil unless the bucket is the destination of a restore that retires its source. A damaged object
// counts as none: nodes then refuse their old disks, as they do after any other restore.
func (s *State) Predecessor() *Predecessor {
	if s.err != nil {
		return nil
	}
	body, _, err := objectstore.ReadAll(s.ctx, s.store, PredecessorKey, maxPredecessor)
	if !Gone(err) {
		s.err = err
	}
	var p Predecessor
	if err != nil || json.Unmarshal(body, &p) != nil {
		return nil
	}
	return &p
}
