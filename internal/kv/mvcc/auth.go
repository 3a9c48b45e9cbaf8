package mvcc

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

// Users and roles are stored as internal records. Each snapshot holds the users and roles of its revision, so a read is
// authorized against the same state that it reads.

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

// applyAuth applies r if it is an auth record. If a snapshot shares the auth state, the state is cloned first.
func (w *Working) applyAuth(r *record.Record) error {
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

// ChangeAuth writes auth records at one revision. If it returns an error (a *limit.Error), nothing has changed.
func (w *Working) ChangeAuth(recs []record.Record, stamp Stamp) (*Change, error) {
	if len(recs) == 0 {
		return nil, nil
	}
	var size revisionSize
	for i := range recs {
		size.internal(&recs[i])
	}
	ch, err := w.begin(size, stamp)
	if err != nil {
		return nil, err
	}
	for i, r := range recs {
		w.addInternal(ch, r, stamp)
		if err := w.applyAuth(&ch.Records[i]); err != nil {
			panic(err) // the record was just encoded, so it must decode
		}
	}
	return ch, nil
}
