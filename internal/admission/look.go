package admission

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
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

// Terms say how an admitted process may work.
type Terms struct {
	// WithoutKey: an elector or a compactor has brought a master key to a plain cluster. Nothing shows whether it is one of
	// that cluster's processes, so it must work without the key until somebody else has made a keyring.
	WithoutKey bool
}

// Check returns a *RefusedError or a *mvcc.IdentityError unless the process may work in the bucket. It only reads, and
// may be called again after any error.
func Check(ctx context.Context, st objectstore.Store, p Process) (Terms, error) {
	peeked, err := peek(ctx, p.DataDir)
	if err != nil {
		return Terms{}, err
	}
	f, err := look(ctx, st, p, peeked)
	if err != nil {
		return Terms{}, err
	}
	switch v := decide(f); v {
	case admit, admitWithoutKey:
		return Terms{WithoutKey: v == admitWithoutKey}, nil
	case refuseOwner:
		return Terms{}, fmt.Errorf("opening the data directory %s: %w", p.DataDir, checkOwner(peeked, p))
	default:
		return Terms{}, &RefusedError{explain(v, st, p.DataDir)}
	}
}

// explain returns the cause of a refusal, and its cure.
func explain(v verdict, st objectstore.Store, dir string) string {
	const (
		otherBucket = "Name the bucket of this node's cluster; or, if this bucket is right, as after a restore, move the data directory away"
		noKey       = "leave out --encryption-key (NETSY_ENCRYPTION_KEY)"
	)
	saved, member := filepath.Join(dir, keyring.Key), filepath.Join(dir, etcdMemberDir)
	switch v {
	case refuseHistory:
		return fmt.Sprintf("the bucket holds another history: %s is not the home of the data in %s. %s. "+
			"If the bucket was emptied, keep the directory, and see %s", st, dir, otherBucket, text.Command("netsyctl", "status", "--data-dir", dir))
	case refuseEtcdFiles:
		return fmt.Sprintf("%s holds etcd's data, which a node doesn't read, and an empty cluster would begin in %s. "+
			"Import a snapshot of etcd first (see netsyctl import etcd --help); or, to begin empty, name another data directory", member, st)
	case refuseKeyring:
		return fmt.Sprintf("%s is not encrypted, and %s is the keyring of an encrypted cluster. %s", st, saved, otherBucket)
	case refuseStrayKeyring:
		return fmt.Sprintf("this node's cluster in %s is not encrypted, but %s is a keyring that encrypts. If you never encrypted "+
			"this cluster, move that file away and %s. If you did, the bucket was rolled back: upload that file to it", st, saved, noKey)
	case refuseKeyAwayFromHome:
		return fmt.Sprintf("%s has the data of a cluster that is not encrypted, and %s holds no cluster. Name the bucket of this node's "+
			"cluster; or, if this bucket was emptied, %s until it is rebuilt", dir, st, noKey)
	}
	return fmt.Sprintf("the cluster in %s is not encrypted, and the master key of a new node doesn't change that. "+
		"Check the bucket, or %s. To switch encryption on, first restart one of "+
		"the cluster's nodes with the key, or run netsyctl encryption enable with this bucket and key", st, noKey)
}

// look gathers the facts. It leaves out those that can't change the verdict, so a start without a key makes at most one
// request in its own bucket, and needs no permission for the keyring.
func look(ctx context.Context, st objectstore.Store, p Process, peeked mvcc.Peeked) (f facts, err error) {
	f = facts{
		node: p.DataDir != "", hasKey: p.HasKey,
		diskEncrypted: keyring.EncryptsIn(p.DataDir), otherOwner: checkOwner(peeked, p) != nil, etcdFiles: hasEtcdFiles(p.DataDir),
	}
	if peeked.Used {
		if err := f.compareDisk(ctx, registry.New(st, p.ClusterID), peeked); err != nil {
			return f, err
		}
	}
	keyed := f.hasKey || f.diskEncrypted
	if f.node && f.disk != diskOwn && (peeked.Used || keyed || f.etcdFiles) {
		if err := f.listBucket(ctx, st, p.NodeID); err != nil {
			return f, err
		}
	}
	if keyed {
		err = f.surveyKeys(ctx, st)
	}
	return f, err
}

func (f *facts) compareDisk(ctx context.Context, reg *registry.Registry, peeked mvcc.Peeked) error {
	var seen registry.ClusterVersion
	_ = json.Unmarshal(peeked.Lineage, &seen) // the first release remembered nothing
	switch c, err := reg.Cluster(ctx); {
	case err != nil && !errors.Is(err, registry.ErrNotFound):
		return err
	case seen.ID == "" || c.HistoryID == "":
		f.disk = diskUnnamed
	case seen.ID == c.HistoryID:
		f.disk, f.wentBack = diskOwn, registry.CompareVersions(seen, c.ClusterVersion()) != nil
	default:
		f.disk = diskOther
	}
	return nil
}

func (f *facts) listBucket(ctx context.Context, st objectstore.Store, nodeID string) (err error) {
	if f.knowsName, err = bucket.HoldsAny(ctx, st, registry.NodeKey(nodeID)); err != nil {
		return err
	}
	f.records, err = bucket.HoldsAny(ctx, st, objectlog.ChunkPrefix, objectlog.SnapshotPrefix, bucket.BootstrapKey)
	if err != nil || !f.records || f.disk != diskUnnamed {
		return err
	}
	begun, err := bucket.HoldsAny(ctx, st, registry.ClusterKey, registry.MembersKey, objectlog.ChunkPrefix)
	f.unbegun = !begun
	return err
}

func (f *facts) surveyKeys(ctx context.Context, st objectstore.Store) error {
	s, err := keyring.TakeSurvey(ctx, st)
	if err != nil {
		return err
	}
	if s.Pending && !s.Requested && f.node { // a compactor may not read registrations
		s.Requested, err = keyring.AnyNodeHasKey(ctx, st)
	}
	f.cluster = s.Cluster
	switch {
	case s.Encrypted:
		f.encryption = on
	case s.Requested:
		f.encryption = requested
	case s.Pending:
		f.encryption = pending
	}
	return err
}
