package target

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// IfMissing is the policy for a directory bucket that doesn't exist.
type IfMissing int

const (
	Refuse  IfMissing = iota // return an error, because creating the directory would suppress a node's new-cluster warning
	Create                   // create the directory, for a bucket that is about to be filled
	Pretend                  // for a dry run: return an empty store, and create nothing
)

// ErrNoDirectory is returned for a missing directory under the Refuse policy.
var ErrNoDirectory = errors.New("the bucket's directory doesn't exist")

// Open returns the bucket with its keys, and the cluster id. It doesn't probe the store,
// because read-only commands must work without write permission. Later calls return the same store.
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
		if t.opened != nil {
			t.opened(t)
		}
	}
	return t.store, settings.ClusterID, nil
}

// readClusterID replaces the default cluster id with the one stored in the bucket, if the cluster was selected by URL.
func (t *Target) readClusterID(ctx context.Context, st objectstore.Store) error {
	id := &t.settings.ClusterID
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

// OpenStore opens a bucket without loading its encryption keys.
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

// unmade is an empty store that stands in for a missing directory.
type unmade struct {
	objectstore.Store
	dir string
}

func (u unmade) String() string { return "file://" + u.dir }
