package admission

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/lineage"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Process describes a server that starts.
type Process struct {
	ClusterID string
	NodeID    string
	DataDir   string // empty: it is no node
	HasKey    bool
}

// RefusedError says why a process must not work in a bucket, and names the cure. Only a person can mend it.
type RefusedError struct{ reason string }

func (e *RefusedError) Error() string { return e.reason }

// Check returns a *RefusedError unless the process may work in the bucket. It only reads, and may be called again
// after any error.
func Check(ctx context.Context, st objectstore.Store, p Process) error {
	f, err := look(ctx, st, p)
	if err != nil {
		return err
	}
	const otherBucket = "Name the bucket of this node's cluster; or, if this bucket is right, as after a restore, move the data directory away"
	switch decide(f) {
	case refuseHistory:
		return &RefusedError{fmt.Sprintf("the bucket holds another history: %s is not the home of the data in %s. %s", st, p.DataDir, otherBucket)}
	case refuseKeyring:
		return &RefusedError{fmt.Sprintf("%s is not encrypted, and %s is the keyring of an encrypted cluster. %s",
			st, filepath.Join(p.DataDir, keyring.Key), otherBucket)}
	case refuseKey:
		return &RefusedError{fmt.Sprintf("the cluster in %s is not encrypted, and the master key of a new node doesn't change that. "+
			"Check the bucket, or leave out --encryption-key (NETSY_ENCRYPTION_KEY). To switch encryption on, first restart one of "+
			"the cluster's nodes with the key, or run netsyctl encryption enable with this bucket and key", st)}
	}
	return nil
}

// look gathers the facts. It leaves out those that can't change the verdict, so a start without a key makes at most one
// request in its own bucket, and needs no permission for the keyring.
func look(ctx context.Context, st objectstore.Store, p Process) (f facts, err error) {
	f = facts{node: p.DataDir != "", hasKey: p.HasKey, diskEncrypted: keyring.EncryptsIn(p.DataDir)}
	if !f.node {
		return f, nil
	}
	reg := registry.New(st, p.ClusterID)
	if f.disk, err = compareDisk(ctx, reg, p.DataDir); err != nil || f.disk == diskOwn {
		return f, err
	}
	if f.disk == diskOther || f.diskEncrypted {
		f.records, err = holdsAny(ctx, st, objectlog.ChunkPrefix, objectlog.SnapshotPrefix, bucket.BootstrapKey)
	}
	if err != nil || !f.hasKey && !f.diskEncrypted {
		return f, err
	}
	s, err := keyring.TakeSurvey(ctx, st)
	if err != nil {
		return f, err
	}
	f.cluster = s.Cluster
	switch {
	case s.Encrypted:
		f.encryption = on
		return f, nil
	case s.Requested:
		f.encryption = requested
	}
	f.knowsName, err = holdsAny(ctx, st, registry.NodeKey(p.NodeID))
	return f, err
}

func compareDisk(ctx context.Context, reg *registry.Registry, dir string) (disk, error) {
	peeked, err := mvcc.Peek(ctx, dir)
	if errors.Is(err, mvcc.ErrLocked) {
		return 0, fmt.Errorf("opening the data directory %s: %w", dir, err)
	}
	if !peeked.Used { // also if the database can't be read: the node reports that, or sets it aside
		return diskEmpty, nil
	}
	var seen lineage.Mark
	_ = json.Unmarshal(peeked.Lineage, &seen) // the first release remembered nothing
	switch c, err := reg.Cluster(ctx); {
	case err != nil && !errors.Is(err, registry.ErrNotFound):
		return 0, err
	case seen.ID == "" || c.HistoryID == "":
		return diskUnnamed, nil
	case seen.ID == c.HistoryID:
		return diskOwn, nil
	}
	return diskOther, nil
}

// holdsAny reports whether the key of some object begins with one of the prefixes.
func holdsAny(ctx context.Context, st objectstore.Store, prefixes ...string) (bool, error) {
	for _, prefix := range prefixes {
		if page, err := st.List(ctx, prefix, "", 1); err != nil || len(page.Objects) > 0 {
			return err == nil, err
		}
	}
	return false, nil
}
