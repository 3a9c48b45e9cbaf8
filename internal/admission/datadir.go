package admission

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/netsy-io/netsy/internal/kv/mvcc"
)

// peek reads the data directory, if there is one. An unreadable database counts as empty, because the node later
// reports it or sets it aside.
func peek(ctx context.Context, dir string) (mvcc.Peeked, error) {
	if dir == "" {
		return mvcc.Peeked{}, nil
	}
	peeked, err := mvcc.Peek(ctx, dir)
	if errors.Is(err, mvcc.ErrLocked) {
		return peeked, fmt.Errorf("opening the data directory %s: %w", dir, err)
	}
	return peeked, nil
}

// checkOwner returns the error with which mvcc.Open would refuse the data directory of another node.
func checkOwner(peeked mvcc.Peeked, p Process) error {
	switch {
	case peeked.NodeID == "":
		return nil
	case peeked.ClusterID != p.ClusterID:
		return &mvcc.IdentityError{Field: "cluster_id", Stored: peeked.ClusterID, Given: p.ClusterID}
	case peeked.NodeID != p.Node.NodeID:
		return &mvcc.IdentityError{Field: "node_id", Stored: peeked.NodeID, Given: p.Node.NodeID}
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
