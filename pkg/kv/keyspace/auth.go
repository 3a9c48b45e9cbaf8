package keyspace

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/kv/limit"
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
		return fmt.Errorf("%w: %w", kvbase.ErrCorrupt, err)
	}
	return nil
}

// errAuthRecordTooLarge refuses a user or role that has outgrown a data file's record. The Primary couldn't upload that
// record, and all later writes would wait behind it.
var errAuthRecordTooLarge = &limit.Error{
	Cause:  fmt.Sprintf("a role's permissions, or the names of a user's roles, may take %d MiB", datafile.MaxRecordSize>>20),
	Advice: "grant ranges instead of single keys, or spread the permissions over several roles",
}

// ChangeAuth writes auth records at one revision. If it returns an error (a *limit.Error), nothing has changed.
func (w *Working) ChangeAuth(recs []record.Record, stamp Stamp) (*Change, error) {
	if len(recs) == 0 {
		return nil, nil
	}
	var size revisionSize
	for i := range recs {
		if limit.RecordSize(&recs[i]) > datafile.MaxRecordSize {
			return nil, errAuthRecordTooLarge
		}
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
