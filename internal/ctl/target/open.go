package target

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// IfMissing says what to do about a bucket that is a directory which doesn't exist.
type IfMissing int

const (
	Refuse  IfMissing = iota // if a reader made the directory, a node would begin a new cluster there without its warning
	Create                   // for a bucket that will be filled
	Pretend                  // for a dry run: the store is empty, and nothing is made
)

// ErrNoDirectory is the error of Refuse.
var ErrNoDirectory = errors.New("the bucket's directory doesn't exist")

// Open returns the bucket with its keys, and the cluster's id, which is empty for --dir. It doesn't probe the store,
// because looking must work with read permission alone. Later calls return the same store.
func (t *Target) Open(ctx context.Context, missing IfMissing) (st objectstore.Store, clusterID string, err error) {
	settings, err := t.Settings()
	if err != nil {
		return nil, "", err
	}
	if t.store == nil {
		if st, err = OpenStore(ctx, settings.Storage.Open(), missing); err != nil {
			return nil, "", err
		}
		if err := t.readClusterID(ctx, st); err != nil {
			return nil, "", err
		}
		t.store = keyring.OpenReadOnly(ctx, st, t.MasterKey())
	}
	return t.store, settings.ClusterID, nil
}

// readClusterID replaces the default id of a cluster that is named by its URL with the id in the bucket.
func (t *Target) readClusterID(ctx context.Context, st objectstore.Store) error {
	id := &t.settings.ClusterID
	if t.dir {
		*id = ""
	}
	if t.names.Bucket == "" || *id != config.DefaultClusterID {
		return nil
	}
	// A cluster.json that is missing or damaged is reported by the commands that need it.
	if head, err := registry.ReadHead(ctx, st); err == nil {
		*id = head.ClusterID
	} else if errors.Is(err, objectstore.ErrUnavailable) {
		return err
	} else if marker, _ := backup.ReadMarker(ctx, st); marker != nil {
		*id = marker.ClusterID
	}
	return nil
}

// OpenStore opens a bucket without its keys.
func OpenStore(ctx context.Context, cfg open.Config, missing IfMissing) (objectstore.Store, error) {
	switch {
	case missing == Refuse && IsSnapshotFile(cfg):
		return openSnapshotFile(cfg.Bucket)
	case missing == Create || !cfg.MissingDir():
		return open.Open(ctx, cfg)
	case missing == Pretend:
		dir, err := filepath.Abs(filepath.Join(cfg.Bucket, cfg.Prefix))
		return unmade{memstore.New(time.Now), dir}, err
	}
	return nil, fmt.Errorf("%s: %w: check --bucket or storage.bucket_name in the cluster file, mount its disk, or start the cluster; "+
		"a bucket in object storage begins with s3://, gs:// or azblob://",
		cfg.Bucket, ErrNoDirectory)
}

// unmade is an empty store with the name of a directory that isn't there.
type unmade struct {
	objectstore.Store
	dir string
}

func (u unmade) String() string { return "file://" + u.dir }
