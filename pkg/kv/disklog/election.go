package disklog

import (
	"context"

	"github.com/netsy-io/netsy/pkg/record"
)

// ElectionState is the state that a node reports in an election. The node takes part in no epoch below Promised. Served
// is the last epoch in which it was Primary, and Tail is the position of its last record.
type ElectionState struct {
	Promised, Served record.Epoch
	Tail             record.Pos
}

// ElectionState returns the state as last committed.
func (l *Log) ElectionState() ElectionState {
	d := l.db.state.Load()
	return ElectionState{Promised: d.promised, Served: d.served, Tail: d.tail}
}

// Promise durably raises the promised epoch to e, and returns the state as of the same transaction. So no record of a
// lower epoch can be appended after the returned tail. Repeating a promise succeeds; a lower epoch returns a
// *PromisedError.
func (l *Log) Promise(ctx context.Context, e record.Epoch) (ElectionState, error) {
	return l.elect(ctx, "promise", func(d *durable) error { return promise(d, e) })
}

// Serve durably marks e as promised and served by this node. A node calls it before acting as Primary, so that a
// restart ends the term. It returns a *ServedError if e or a later epoch was already served, and a *PromisedError if a
// later epoch is promised.
func (l *Log) Serve(ctx context.Context, e record.Epoch) (ElectionState, error) {
	return l.elect(ctx, "serve", func(d *durable) error { return serve(d, e) })
}

// elect doesn't fold. A voter whose disk has no room for the journal's records must still promise, or no election may succeed.
func (l *Log) elect(ctx context.Context, op string, change func(*durable) error) (ElectionState, error) {
	if err := ctx.Err(); err != nil {
		return ElectionState{}, err
	}
	l.db.beforeWrite()
	var state ElectionState
	err := l.db.writeWithoutFold(op, func(_ *writer, next *durable) error {
		if err := change(next); err != nil {
			return err
		}
		state = ElectionState{Promised: next.promised, Served: next.served, Tail: l.Tail()}
		return nil
	})
	if err != nil {
		return ElectionState{}, err
	}
	return state, nil
}

// promise checks and applies the state change of Log.Promise.
func promise(d *durable, e record.Epoch) error {
	if e < d.promised {
		return &PromisedError{Promised: d.promised, Epoch: e}
	}
	d.promised = e
	return nil
}

// serve checks and applies the state change of Log.Serve.
func serve(d *durable, e record.Epoch) error {
	if e <= d.served {
		return &ServedError{Served: d.served, Epoch: e}
	}
	if err := promise(d, e); err != nil {
		return err
	}
	d.served = e
	return nil
}

// mayStore returns a *PromisedError if a record's epoch is below the promised epoch. Records from the object log skip
// this check, because they are committed no matter which node is Primary.
func mayStore(d *durable, recs []record.Record) error {
	for i := range recs {
		if recs[i].Epoch < d.promised {
			return &PromisedError{Promised: d.promised, Epoch: recs[i].Epoch}
		}
	}
	return nil
}
