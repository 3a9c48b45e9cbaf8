package keyring

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Encryption can't be switched off, so it begins only in a cluster whose operator has asked for it.

// Survey is what a starting server must know of a bucket before it may bring a key or a keyring there.
type Survey struct {
	Cluster   bool // the bucket has a cluster.json, or a node's registration
	Encrypted bool // encryption has begun, even if the keyring is lost
	Pending   bool // it has a keyring that doesn't encrypt yet
	Requested bool // an operator has confirmed that keyring
}

// TakeSurvey reads the bucket's Survey. It needs no key.
func TakeSurvey(ctx context.Context, st objectstore.Store) (Survey, error) {
	t, err := findTraces(ctx, st)
	if err != nil {
		return Survey{}, err
	}
	s := Survey{Cluster: t.cluster, Encrypted: t.encrypted != ""}
	if s.Encrypted {
		return s, nil
	}
	d, err := Read(ctx, st) // after the traces, because the first node of a new cluster makes the keyring before them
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

// EncryptsIn reports whether a data directory has the copy of a keyring that encrypts.
func EncryptsIn(dir string) bool {
	saved := readSaved(dir)
	return saved != nil && saved.Encrypting()
}

// Confirm records that the operator wants the cluster encrypted, so that new nodes may join with the master key. It makes
// the keyring if there is none.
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

// Cancel makes a bucket plain again in which no file is encrypted: it takes the mark off cluster.json, and deletes the
// marked locks and the keyring. It needs no key, and may be called again after any error.
func Cancel(ctx context.Context, st objectstore.Store) error {
	st = encryption.Without(st) // a store with keys marks what it writes
	p, err := readProcesses(ctx, st)
	if err != nil {
		return err
	}
	p.now = later(p.now, storeTime(ctx, st))
	holders, err := readHolders(ctx, st, p)
	if err != nil {
		return err
	}
	files, err := findFiles(ctx, st) // after the holders: once there is none, no encrypted file is added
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
