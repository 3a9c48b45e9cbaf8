package admission

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
)

// peek reads the data directory, if there is one. An unreadable database counts as empty, because the node later
// reports it or sets it aside.
func peek(ctx context.Context, p Process) (disklog.Peeked, error) {
	if p.DataDir == "" || p.DirIsOpen {
		return disklog.Peeked{}, nil
	}
	peeked, err := disklog.Peek(ctx, p.DataDir)
	if errors.Is(err, disklog.ErrLocked) {
		return peeked, fmt.Errorf("opening the data directory %s: %w", p.DataDir, err)
	}
	return peeked, nil
}

// HasJoined applies registry.Lineage.HasJoined to a closed data directory.
func HasJoined(peeked disklog.Peeked) bool {
	return registry.ParseLineage(peeked.Lineage).HasJoined(peeked.Promised, peeked.Used)
}

// MayHoldData reports whether a data directory has belonged to a cluster, or may have, because its
// database is unreadable or was set aside.
func MayHoldData(ctx context.Context, dir string) bool {
	peeked, err := disklog.Peek(ctx, dir)
	space, _ := disklog.SpaceOf(dir) // the directory need not exist
	return err != nil || HasJoined(peeked) || len(space.Aside) > 0
}

func (p Process) mayHoldData(ctx context.Context) bool {
	return p.DataDir != "" && MayHoldData(ctx, p.DataDir)
}

// IsCache reports whether a data directory holds only what its node has loaded while it stood by.
func IsCache(ctx context.Context, dir string) bool {
	peeked, err := disklog.Peek(ctx, dir)
	return err == nil && !cacheOf(peeked).Followed.IsZero()
}

func cacheOf(peeked disklog.Peeked) registry.StandbyLineage {
	return registry.ParseLineage(peeked.Lineage).Cache(peeked.Promised)
}

// checkOwner returns the error with which mvcc.Open would refuse the data directory of another node.
func checkOwner(peeked disklog.Peeked, p Process) error {
	switch {
	case peeked.NodeID == "":
		return nil
	case peeked.ClusterID != p.ClusterID:
		return &disklog.IdentityError{Field: "cluster_id", Stored: peeked.ClusterID, Given: p.ClusterID}
	case peeked.NodeID != p.Node.NodeID:
		return &disklog.IdentityError{Field: "node_id", Stored: peeked.NodeID, Given: p.Node.NodeID}
	}
	return nil
}

// etcdMemberDir is where etcd keeps its data, below its data directory.
const etcdMemberDir = "member"

func hasEtcdFiles(dir string) bool {
	return dir != "" && slices.ContainsFunc([]string{"snap", "wal"}, func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, etcdMemberDir, name))
		return err == nil && info.IsDir()
	})
}
