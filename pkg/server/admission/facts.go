package admission

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// checkDiskAndKey gathers the facts about the data directory, the master key and the bucket, and passes them to the
// function decide.
func checkDiskAndKey(ctx context.Context, s *bucket.State, p Process) (withoutKey bool, err error) {
	peeked, err := peek(ctx, p)
	if err != nil {
		return false, err
	}
	if cache := cacheOf(peeked); !cache.Followed.IsZero() {
		if err := checkCache(cache, s.Document().Cutover, p.DataDir); err != nil {
			return false, err
		}
		peeked = disklog.Peeked{}
	}
	f, err := gather(ctx, s, p, peeked)
	if err != nil {
		return false, err
	}
	switch v := decide(f); v {
	case admit, admitWithoutKey:
		return v == admitWithoutKey, nil
	case refuseOwner:
		return false, fmt.Errorf("opening the data directory %s: %w", p.DataDir, checkOwner(peeked, p))
	default:
		return false, refuse("%s", explain(v, s.Store(), p.DataDir))
	}
}

// explain returns the message for a refusal, with its cause and its fix.
func explain(v verdict, st objectstore.Store, dir string) string {
	const (
		otherBucket = "Name the bucket of this node's cluster; or, if this bucket is right, as after a restore, move the data directory away"
		noKey       = "leave out --encryption-key (NETSY_ENCRYPTION_KEY)"
	)
	saved, member := filepath.Join(dir, keyring.Key), filepath.Join(dir, etcdMemberDir)
	switch v {
	case refuseHistory:
		return fmt.Sprintf("the bucket holds another history: %s does not match the data in %s. %s. "+
			"If the bucket was emptied, keep the directory, and see %s", st, dir, otherBucket, advice.Netsyctl("status", "--data-dir", dir))
	case refuseEtcdFiles:
		return fmt.Sprintf("%s holds etcd's data, which a node doesn't read, and an empty cluster would begin in %s. "+
			"First import a snapshot of etcd into an empty prefix (see netsyctl import etcd --help); or, to begin empty, name another data directory", member, st)
	case refuseKeyring:
		return fmt.Sprintf("%s is not encrypted, and %s is the keyring of an encrypted cluster. %s", st, saved, otherBucket)
	case refuseStrayKeyring:
		return fmt.Sprintf("this node's cluster in %s is not encrypted, but %s is a keyring that encrypts. If you never encrypted "+
			"this cluster, move that file away and %s. If you did, the bucket was rolled back: upload that file to it", st, saved, noKey)
	case refuseKeyWithoutCluster:
		return fmt.Sprintf("%s has the data of a cluster that is not encrypted, and %s holds no cluster. Name the bucket of this node's "+
			"cluster; or, if this bucket was emptied, %s until it is rebuilt", dir, st, noKey)
	}
	return fmt.Sprintf("the cluster in %s is not encrypted, and the master key of a new node doesn't change that. "+
		"Check the bucket, or %s. To switch encryption on, first restart one of "+
		"the cluster's nodes with the key, or run netsyctl encryption enable with this bucket and key", st, noKey)
}

// gather collects the facts. It skips those that can't change the verdict, so a node without a key makes no further
// request in its own bucket, and needs no permission for the keyring.
func gather(ctx context.Context, s *bucket.State, p Process, peeked disklog.Peeked) (f facts, err error) {
	f = facts{
		node: p.Role == presence.Node, hasKey: p.HasKey,
		diskEncrypted: keyring.EncryptsIn(p.DataDir), otherOwner: checkOwner(peeked, p) != nil, etcdFiles: hasEtcdFiles(p.DataDir),
	}
	if HasJoined(peeked) {
		f.disk, f.rolledBack = compareDisk(registry.ParseLineage(peeked.Lineage), s.Document())
	}
	keyed := f.hasKey || f.diskEncrypted
	if keyed {
		f.cluster = s.InUse()
		f.encryption, err = encryptionOf(ctx, s, f.node)
	}
	if f.node && f.disk != diskOwn && (f.disk != diskEmpty || f.etcdFiles || (keyed && f.encryption != on)) {
		f.registered, f.seeded = s.Has(registry.NodeKey(p.Node.NodeID)), s.Kind() == bucket.Seeded
		f.records = s.Kind() == bucket.CutoverTarget || s.HasRecords() // a cutover copies etcd before it hands over
		f.writes = f.etcdFiles && (s.Kind() == bucket.CutoverTarget || s.HasWrites())
	}
	return f, cmp.Or(s.Err(), err)
}

// compareDisk compares a disk that has joined a cluster with cluster.json, whose Cluster is zero if there is none.
func compareDisk(seen registry.Lineage, doc registry.Document) (_ disk, rolledBack bool) {
	c := doc.Cluster
	switch {
	case seen.ID == "" && !seen.Followed.IsZero() && seen.Followed == doc.Cutover.FollowedLog():
		return diskOwn, false // the node was killed between its first promise and saving the history's id
	case seen.ID == "" || c.HistoryID == "":
		return diskUnnamed, false
	case seen.ID == c.HistoryID:
		return diskOwn, registry.CompareVersions(seen.ClusterVersion, c.ClusterVersion()) != nil
	}
	return diskOther, false
}

func encryptionOf(ctx context.Context, s *bucket.State, isNode bool) (encryption, error) {
	keys, err := keyring.TakeSurvey(ctx, s)
	if err == nil && keys.Pending && !keys.Requested && isNode { // a compactor may not read registrations
		keys.Requested, err = keyring.AnyNodeHasKey(ctx, s.Store())
	}
	switch {
	case keys.Encrypted:
		return on, err
	case keys.Requested:
		return requested, err
	case keys.Pending:
		return pending, err
	}
	return off, err
}
