package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// sourceFlags name the bucket that a command reads: by a cluster file, or as a directory.
func sourceFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "config", EnvVars: []string{"NETSY_CONFIG"}, Usage: "the cluster file"},
		&cli.StringFlag{Name: "dir", Usage: "instead of a cluster file: a directory that is the bucket, or a copy of one"},
	}
}

// openSource opens what sourceFlags name. clusterID is empty for a directory.
func openSource(c *cli.Context) (st objectstore.Store, clusterID string, err error) {
	if dir := c.String("dir"); dir != "" {
		if typed(c, "config", "NETSY_CONFIG") != "" || typed(c, "context", "NETSY_CONTEXT") != "" {
			return nil, "", wrongUse("--dir names a bucket, and so do --config and --context: give one")
		}
		if typed(c, "bucket", "NETSY_BUCKET") != "" {
			return nil, "", wrongUse("--dir and --bucket both name a bucket: give one")
		}
		if st, err = openDir(c.Context, dir); err != nil {
			return nil, "", err
		}
		return keyring.Visit(c.Context, st, masterSetting(c)), "", nil
	}
	x, err := chosen(c)
	if err != nil {
		return nil, "", err
	}
	if !x.namesCluster() {
		return nil, "", wrongUse("which bucket? --bucket names its URL, --config its cluster file, --context one of contexts.json, --dir a directory (see %s --help)", c.Command.HelpName)
	}
	b, err := openChosen(c, openExisting)
	if err != nil {
		return nil, "", err
	}
	return b.store, b.clusterID, nil
}

// sourceCluster reads a source's cluster.json, which says itself whose it is if clusterID is empty.
func sourceCluster(ctx context.Context, st objectstore.Store, clusterID string) (registry.Cluster, error) {
	if clusterID == "" {
		head, err := registry.ReadHead(ctx, st)
		if err != nil {
			return registry.Cluster{}, err
		}
		clusterID = head.ClusterID
	}
	return registry.New(st, clusterID).ClusterEvenIfRetired(ctx)
}

// onNodesOnly warns of writes that a cluster has acknowledged and may not have in its bucket, so
// that they are missing in what was made of the log up to its end. c is as it was before the
// log was read; again says what to do again.
func onNodesOnly(c registry.Cluster, again string) (warnings []string) {
	if c.Durability.Mode != registry.ModeQuorum {
		return nil
	}
	if l := c.Durability.Alone(); l != nil {
		return []string{fmt.Sprintf("%s acknowledges from its own disk: what it took in the last %v may not be in the bucket, and is left out; if it is running, stop it and %s again", l.Node.NodeID, l.Window, again)}
	}
	return []string{"the cluster acknowledges on a quorum of nodes: what reached them in the last minute may not be in the bucket, " +
		"and is left out; if nodes are running, run netsyctl cluster step-down, which uploads it, and " + again + " again"}
}

// storeOpener is openExisting or openTarget.
type storeOpener func(*cli.Context, open.Config) (objectstore.Store, error)

// openChosen opens the bucket of the chosen cluster, with its keys.
func openChosen(c *cli.Context, by storeOpener) (*bucket, error) {
	b, err := openWithoutKeys(c, by)
	if err != nil {
		return nil, err
	}
	b.key = cmp.Or(masterSetting(c), b.key)
	b.store = keyring.Visit(c.Context, b.store, b.key)
	b.reg = registry.New(b.store, b.clusterID)
	return b, nil
}

func openWithoutKeys(c *cli.Context, by storeOpener) (*bucket, error) {
	x, err := chosen(c)
	switch {
	case err != nil:
		return nil, err
	case x.Bucket != "":
		return openURLWith(c, x.Bucket, x.Config, by)
	case x.Config != "":
		return openFile(c, x.Config, by)
	}
	return nil, wrongUse("which cluster? name its bucket with --bucket or NETSY_BUCKET, its cluster file with --config or NETSY_CONFIG, "+
		"or a context with --context (see %s --help)", c.Command.HelpName)
}

// openURL opens a bucket by its URL. The cluster's id is the one in the bucket, or the default if there is none yet.
func openURL(c *cli.Context, bucketURL string, by storeOpener) (*bucket, error) {
	return openURLWith(c, bucketURL, "", by)
}

// openURLWith is openURL with a cluster file that overrides the defaults, if path isn't empty.
func openURLWith(c *cli.Context, bucketURL, path string, by storeOpener) (*bucket, error) {
	if _, err := config.ParseBucket(bucketURL); err != nil {
		return nil, wrongUse("the bucket's URL: %w", err)
	}
	file, err := config.ForBucket(bucketURL, path)
	if err != nil {
		return nil, err
	}
	st, err := by(c, file.Storage.Open())
	if err != nil {
		return nil, err
	}
	if file.ClusterID == config.DefaultClusterID {
		// A cluster.json that is missing or damaged is reported by the commands that need it.
		if head, err := registry.ReadHead(c.Context, st); err == nil {
			file.ClusterID = head.ClusterID
		} else if errors.Is(err, objectstore.ErrUnavailable) {
			return nil, err
		} else if marker, _ := backup.ReadMarker(c.Context, st); marker != nil {
			file.ClusterID = marker.ClusterID
		}
	}
	return newBucket(file, st), nil
}

// openFile opens the bucket of a cluster file.
func openFile(c *cli.Context, path string, by storeOpener) (*bucket, error) {
	file, err := config.Load(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w (see netsyctl config validate)", path, err)
	}
	st, err := by(c, file.Storage.Open())
	if err != nil {
		return nil, err
	}
	return newBucket(file, st), nil
}

var errNoDirectory = errors.New("the bucket's directory doesn't exist")

// openExisting opens a bucket to look at. If it made a directory, a node would begin a new cluster there without its warning.
func openExisting(c *cli.Context, cfg open.Config) (objectstore.Store, error) {
	if cfg.MissingDir() {
		return nil, fmt.Errorf("%s: %w: check --bucket or storage.bucket_name in the cluster file, mount its disk, or start the cluster", cfg.Bucket, errNoDirectory)
	}
	return open.Open(c.Context, cfg)
}

// openTarget opens a bucket to fill. A missing directory is made, except in a dry run.
func openTarget(c *cli.Context, cfg open.Config) (objectstore.Store, error) {
	if c.Bool("dry-run") && cfg.MissingDir() {
		dir, err := filepath.Abs(filepath.Join(cfg.Bucket, cfg.Prefix))
		return unmade{memstore.New(time.Now), dir}, err
	}
	return open.Open(c.Context, cfg)
}

// unmade is an empty store with the name of a directory that isn't there.
type unmade struct {
	objectstore.Store
	dir string
}

func (u unmade) String() string { return "file://" + u.dir }

// openDir opens a directory that must be there: a store would make what is missing.
func openDir(ctx context.Context, dir string) (objectstore.Store, error) {
	if err := isDir(dir); err != nil {
		return nil, err
	}
	return open.Open(ctx, open.Config{Provider: open.ProviderFile, Bucket: dir})
}
