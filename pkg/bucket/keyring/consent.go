package keyring

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Encryption can't be switched off, so it begins only in a cluster whose operator has asked for it.

// Survey holds the facts that decide whether a starting server may introduce a master key or a keyring to a bucket.
type Survey struct {
	Encrypted bool // encryption has begun, even if the keyring is lost
	Pending   bool // there is a keyring, but it doesn't encrypt yet
	Requested bool // an operator has confirmed that keyring
}

// TakeSurvey reads the bucket's Survey. It needs no key.
func TakeSurvey(ctx context.Context, state *bucket.State) (Survey, error) {
	t, err := findTraces(ctx, state)
	if err != nil {
		return Survey{}, err
	}
	s := Survey{Encrypted: t.encrypted != ""}
	if s.Encrypted {
		return s, nil
	}
	// Read the keyring after findTraces, because a new cluster's first node creates the keyring before any other
	// object.
	d, err := Read(ctx, state.Store())
	if errors.Is(err, ErrNoKeyring) || errors.Is(err, ErrDamaged) {
		return s, nil
	} else if err != nil {
		return s, err
	}
	s.Encrypted, s.Pending, s.Requested = d.Encrypting(), !d.Encrypting(), d.Confirmed
	return s, nil
}

// AnyNodeHasKey reports whether a registered node has a master key.
func AnyNodeHasKey(ctx context.Context, st objectstore.Store) (bool, error) {
	p, err := readProcesses(ctx, st)
	return slices.ContainsFunc(p.nodes, func(n registry.Node) bool { return n.HasKey }), err
}

// EncryptsIn reports whether the data directory dir holds a copy of a keyring with an active data key.
func EncryptsIn(dir string) bool {
	saved := readSaved(dir)
	return saved != nil && saved.Encrypting()
}

// Confirm records that the operator wants the cluster encrypted, so that new nodes may join with the master key. It
// creates the keyring if there is none.
func Confirm(ctx context.Context, st objectstore.Store, master Master) (*Ring, error) {
	r, err := Create(ctx, encryption.Without(st), master)
	if err != nil {
		return nil, err
	}
	return r, r.update(ctx, func(d *draft) error {
		if d.Encrypting() || d.Confirmed {
			return errNoChange
		}
		d.Confirmed = true
		return nil
	})
}

// Cancel disables encryption in a bucket that has no encrypted file yet. It removes the mark from cluster.json, and
// deletes the marked locks and the keyring. It needs no key, and is safe to retry.
func Cancel(ctx context.Context, st objectstore.Store) error {
	st = encryption.Without(st) // otherwise our own write would set the mark again
	p, err := readProcesses(ctx, st)
	if err != nil {
		return err
	}
	p.clock.Probe(ctx, st) // otherwise no holder expires while all processes are down
	holders, err := readHolders(ctx, st, p)
	if err != nil {
		return err
	}
	files, err := findFiles(ctx, st) // check the files after the holders, because no encrypted file can be added once no holder is left
	if err != nil {
		return err
	}
	if err := mayCancel(files, holders); err != nil {
		return err
	}
	if c := p.cluster; c != nil && c.Encrypted {
		unmark := func(c *registry.Cluster) error { c.Encrypted = false; return nil }
		if _, err := registry.New(st, c.ClusterID).SwapCluster(ctx, *c, unmark); err != nil {
			return err
		}
	}
	for key, l := range map[string]lock{bucket.ElectorLockKey: p.elector, bucket.CompactorLockKey: p.compactor} {
		if !l.HasKey {
			continue
		}
		if err := st.Delete(ctx, key, objectstore.IfMatch(l.Version)); err != nil {
			return fmt.Errorf("deleting %s: %w", key, err)
		}
	}
	return st.Delete(ctx, Key, objectstore.Always())
}
