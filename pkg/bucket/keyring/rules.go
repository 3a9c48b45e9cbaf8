package keyring

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
)

// Follows reports whether d is a later version of the given document. For that, d must be signed by the older
// document's last signer or by an endorsed successor, must list all of its data keys, and must enforce encryption at
// least as strictly.
func (d *Document) Follows(older *Document) bool {
	if d.ID != older.ID || d.Seq <= older.Seq || !d.continuesSigners(older) || len(d.DataKeys) < len(older.DataKeys) {
		return false
	}
	for i, k := range older.DataKeys {
		if d.DataKeys[i].ID != k.ID || (k.Retired && !d.DataKeys[i].Retired) {
			return false
		}
	}
	stillRefuses := (older.EncryptedFrom == 0 || d.EncryptedFrom == older.EncryptedFrom) && (d.PlainRetired || !older.PlainRetired)
	return stillRefuses && (d.Encrypting() || !older.Encrypting())
}

// same reports whether two documents have the same content. Their bytes may differ, because sealing is randomized.
func (d *Document) same(o *Document) bool {
	unsealed := func(d *Document) []byte {
		c := d.successor()
		for i := range c.Masters {
			c.Masters[i].Secrets = nil
		}
		return must(json.Marshal(c))
	}
	return bytes.Equal(d.raw, o.raw) || bytes.Equal(unsealed(d), unsealed(o))
}

func (d *Document) continuesSigners(older *Document) bool {
	n := len(older.Signers)
	return len(d.Signers) >= n &&
		slices.EqualFunc(d.Signers[:n], older.Signers, func(a, b Signer) bool { return bytes.Equal(a.Public, b.Public) })
}

// begin is the initial state of a new keyring.
type begin int

const (
	beginNever          begin = iota // no keyring may be created, because the bucket's keyring is lost
	beginPending                     // processes without a key may be running
	beginOnPlainHistory              // no process has run; the plain history that was imported must stay readable
	beginEncrypted                   // no plain file is ever accepted
)

func beginning(t traces) begin {
	switch {
	case t.encrypted != "":
		return beginNever
	case t.cluster:
		return beginPending
	case t.history:
		return beginOnPlainHistory
	}
	return beginEncrypted
}

// compactorSilence is how long after its last pass a compactor counts as one of the cluster's processes.
const compactorSilence = 3 * time.Minute

// nodeAbsence is how long a deregistered node without a master key is expected to return, and so delays the start of
// encryption. It doesn't apply if an operator has confirmed encryption.
const nodeAbsence = 3 * time.Minute

// switchOnBlockers returns the reasons why encryption can't begin. There are none once every known process has a key.
func switchOnBlockers(p processes, confirmed bool) (blockers []string) {
	if p.cluster == nil {
		return []string{"no elector has initialized the cluster"}
	}
	for _, n := range p.nodes {
		if !n.HasKey {
			blockers = append(blockers, fmt.Sprintf("node %s has no key", n.NodeID))
		}
	}
	for _, n := range p.gone {
		if !n.HasKey && !confirmed && p.clock.Reached().Sub(n.Modified) < nodeAbsence {
			blockers = append(blockers, fmt.Sprintf("node %s has no key, and left less than %d minutes ago", n.NodeID, nodeAbsence/time.Minute))
		}
	}
	if len(p.unknown) > 0 {
		blockers = append(blockers, "a node's registration is damaged")
	}
	primary := p.cluster.Primary.NodeID
	if primary != "" && !slices.ContainsFunc(p.nodes, func(n registry.Node) bool { return n.NodeID == primary }) {
		blockers = append(blockers, fmt.Sprintf("the Primary, %s, is not registered", primary))
	}
	if p.elector.LeaderID == "" {
		blockers = append(blockers, "no elector leads")
	} else if !p.elector.HasKey {
		blockers = append(blockers, "the leading elector has no key")
	}
	if c := p.compactor; c.exists && !c.HasKey && p.clock.Reached().Sub(c.Modified) < compactorSilence {
		blockers = append(blockers, "the compactor has no key")
	}
	return blockers
}

// mayCancel returns nil if the keyring may be deleted: no file is encrypted, and no process is able to write an
// encrypted file.
func mayCancel(files traces, holders []Holder) error {
	switch {
	case files.encrypted != "":
		return fmt.Errorf("%s %w: %s is encrypted. To go back to plain files, use netsyctl restore with --into-plain", Key, ErrNeeded, files.encrypted)
	case files.damaged != "":
		return advice.Errorf("%s %w: %s is damaged, and may be encrypted. See %s",
			Key, ErrNeeded, files.damaged, advice.Netsyctl("bucket", "verify"))
	case len(holders) > 0:
		return fmt.Errorf("%s %w by %s: stop each, or restart it without the key. A process that was killed counts for up to %d minutes, "+
			"or until you delete its object in %s", Key, ErrNeeded, names(holders), holderTable.Expiry()/time.Minute, bucket.KeyHolderPrefix)
	}
	return nil
}

// stagingTimeout is how long activation waits for a process to report the next data key. A silent process is either
// dead, or will reload the keyring when it finds the key in a file.
const stagingTimeout = 2 * time.Minute

// activationBlockers returns the processes that can't read the next data key yet. The argument staged is how long that
// key has been waiting for activation.
func activationBlockers(d *Document, holders []Holder, staged time.Duration) []Holder {
	if staged >= stagingTimeout {
		return nil
	}
	return where(holders, func(h Holder) bool { return h.Seq < d.DataKey(d.Next).Seq })
}

// behind returns the processes that don't write with the active data key yet.
func behind(d *Document, holders []Holder) []Holder {
	return where(holders, func(h Holder) bool { return h.Writes != d.Active })
}

// mayChange returns an error if a process holds a newer version of the keyring than d. Changing d would then create two
// diverging versions.
func mayChange(d *Document, holders []Holder) error {
	if ahead := where(holders, func(h Holder) bool { return h.Seq > d.Seq }); len(ahead) > 0 {
		return fmt.Errorf("%w: a later one is known to %s, which will put it back within a minute; then try again", errWentBack, names(ahead))
	}
	return nil
}

// ErrNeeded means that a key can't be retired.
var ErrNeeded = errors.New("is still needed")

// mayRetireMaster checks whether master key m can be retired. The argument caller is the id of the master key that
// opened the keyring. It must differ from m, which proves that the operator holds one of the remaining keys.
func mayRetireMaster(d *Document, m MasterKey, caller string, holders []Holder) error {
	users := where(holders, func(h Holder) bool { return h.Master == m.ID })
	switch {
	case len(d.Masters) == 1:
		return fmt.Errorf("%s %w: it is the last master key; add another one first", m, ErrNeeded)
	case len(users) > 0:
		return fmt.Errorf("%s %w by %s: restart each with another master key (a process that was killed counts for up to %d minutes)",
			m, ErrNeeded, names(users), holderTable.Expiry()/time.Minute)
	case caller == m.ID:
		return fmt.Errorf("%s %w by this command: run it with a master key that stays, which proves that you hold one", m, ErrNeeded)
	}
	return nil
}

// mayRetireData checks whether a data key can be retired. If id is zero, it checks whether plain files can be retired.
// The argument use lists the objects in the bucket and its copy that need the key.
func mayRetireData(d *Document, id datafile.KeyID, holders []Holder, use Use) error {
	what := "data key " + id.String()
	if id.IsZero() {
		what = "reading plain files"
	}
	switch lagging := behind(d, holders); {
	case !d.Encrypting() || (id.IsZero() && d.EncryptedFrom == 0):
		return fmt.Errorf("%s %w: encryption has not begun yet", what, ErrNeeded)
	case id == d.Active:
		return advice.Errorf("%s %w: it encrypts new files; run %s first",
			what, ErrNeeded, advice.Netsyctl("encryption", "rotate"))
	case id == d.Next && !id.IsZero():
		return fmt.Errorf("%s %w: it is about to encrypt new files", what, ErrNeeded)
	case len(lagging) > 0:
		return fmt.Errorf("%s %w: the active data key has not reached %s yet", what, ErrNeeded, names(lagging))
	case use.Snapshots > 0 || use.Chunks:
		return fmt.Errorf("%s %w by %s: the compactor deletes old snapshots and chunks once they are beyond "+
			"snapshot.restore_window and snapshot.keep_daily", what, ErrNeeded, use)
	case use.Any():
		return fmt.Errorf("%s %w by %s", what, ErrNeeded, use)
	}
	return nil
}

func where(holders []Holder, f func(Holder) bool) []Holder {
	return slices.DeleteFunc(slices.Clone(holders), func(h Holder) bool { return !f(h) })
}

func names(holders []Holder) string {
	all := make([]string, len(holders))
	for i, h := range holders {
		all[i] = h.String()
	}
	return strings.Join(all, ", ")
}
