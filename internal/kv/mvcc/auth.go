package mvcc

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// Users and roles are records of Netsy's own. A snapshot has those of its revision, so that whoever reads it is judged by
// the state that is read.

var noUsers = auth.New()

// Auth returns the users and roles, which must not be changed.
func (sn *Snapshot) Auth() *auth.State {
	if sn.auth == nil {
		return noUsers
	}
	return sn.auth
}

// Auth returns the users and roles of the tentative state.
func (w *Working) Auth() *auth.State {
	if w.auth == nil {
		return noUsers
	}
	return w.auth
}

// learn takes in a record, if it is one of users and roles. What a snapshot has is copied before.
func (w *Working) learn(r *record.Record) error {
	if !auth.Concerns(r.Key) {
		return nil
	}
	if !w.ownAuth {
		w.auth, w.ownAuth = w.Auth().Clone(), true
	}
	if err := w.auth.Apply(r); err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return nil
}

// ChangeAuth writes records of users and roles at one revision. After an error (*limit.Error) nothing has changed.
func (w *Working) ChangeAuth(recs []record.Record, stamp Stamp) (*Change, error) {
	if len(recs) == 0 {
		return nil, nil
	}
	var size revisionSize
	for i := range recs {
		size.own(&recs[i])
	}
	ch, err := w.begin(size, stamp)
	if err != nil {
		return nil, err
	}
	for i, r := range recs {
		w.own(ch, r, stamp)
		if err := w.learn(&ch.Records[i]); err != nil {
			panic(err) // it was encoded a moment ago
		}
	}
	return ch, nil
}
