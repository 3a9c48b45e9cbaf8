package newbucket

import (
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Secrecy holds the facts that decide whether a bucket may get its first history. It applies to data that is new to
// Netsy. A restore, a copy or a move keeps its source's choice instead, so that no emergency meets a new refusal.
type Secrecy struct {
	HasKey           bool // the history will be encrypted
	IsDirectory      bool // the data stays on a disk, as etcd's does
	AllowUnencrypted bool // the operator has said so
}

// SecrecyOf returns the Secrecy of a bucket. masterKey has the form of --encryption-key, and may be empty.
func SecrecyOf(bucket config.Storage, masterKey string, allowUnencrypted bool) Secrecy {
	return Secrecy{HasKey: masterKey != "", IsDirectory: bucket.Provider == config.ProviderFile, AllowUnencrypted: allowUnencrypted}
}

// ErrNeedsKey means that a remote bucket was about to get its first history in plain text.
var ErrNeedsKey = errors.New("needs a master key, or whoever can read it could read every value")

// NeedsKey reports whether Check refuses. Encrypting later is no substitute: the bucket keeps the plain files for days.
func (s Secrecy) NeedsKey() bool { return !s.HasKey && !s.IsDirectory && !s.AllowUnencrypted }

// Check returns ErrNeedsKey, with the next step, unless st may get its first history.
func (s Secrecy) Check(st objectstore.Store) error {
	if !s.NeedsKey() {
		return nil
	}
	return fmt.Errorf("%s %w. Make one with: %s. Then add --encryption-key %s here and to every process of the cluster. "+
		"To store plain text instead, add --allow-unencrypted", st, ErrNeedsKey, config.GenerateKey(), config.SuggestedKey)
}
