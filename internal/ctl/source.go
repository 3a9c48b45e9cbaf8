package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"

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
		given := func(flag, env string) bool { v := c.String(flag); return v != "" && v != os.Getenv(env) }
		if given("config", "NETSY_CONFIG") || given("context", "NETSY_CONTEXT") {
			return nil, "", wrongUse("--dir names a bucket, and so do --config and --context: give one")
		}
		st, err = openDir(c.Context, dir)
		return st, "", err
	}
	x, err := chosen(c)
	if err != nil {
		return nil, "", err
	}
	if x.Config == "" {
		return nil, "", wrongUse("which bucket? --config names its cluster file, --context one of contexts.json, --dir a directory (see %s --help)", c.Command.HelpName)
	}
	b, err := openFile(c, x.Config, openExisting)
	if err != nil {
		return nil, "", err
	}
	return b.store, b.clusterID, nil
}

// sourceCluster reads a source's cluster.json, which says itself whose it is if clusterID is empty.
func sourceCluster(ctx context.Context, st objectstore.Store, clusterID string) (registry.Cluster, error) {
	if clusterID == "" {
		var doc struct {
			ClusterID string `json:"cluster_id"`
		}
		b, _, err := objectstore.ReadAll(ctx, st, registry.ClusterKey, 1<<20)
		if errors.Is(err, objectstore.ErrNotFound) {
			err = fmt.Errorf("%w: %w", registry.ErrNotFound, err)
		}
		if err == nil {
			err = json.Unmarshal(b, &doc)
		}
		if err != nil {
			return registry.Cluster{}, fmt.Errorf("reading %s: %w", registry.ClusterKey, err)
		}
		clusterID = doc.ClusterID
	}
	return registry.New(st, clusterID).Cluster(ctx)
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
		"and is left out; if nodes are running, stop them all and " + again + " again"}
}

// openFile opens the bucket of a cluster file, by openExisting or by openTarget.
func openFile(c *cli.Context, path string, by func(*cli.Context, open.Config) (objectstore.Store, error)) (*bucket, error) {
	file, err := config.Load(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w (see netsyctl config validate)", path, err)
	}
	st, err := by(c, file.Storage.Open())
	if err != nil {
		return nil, err
	}
	return &bucket{clusterID: file.ClusterID, etcdAPI: file.EtcdAPI, store: st, reg: registry.New(st, file.ClusterID)}, nil
}

var errNoDirectory = errors.New("the bucket's directory doesn't exist")

// openExisting opens a bucket to look at. If it made a directory, a node would begin a new cluster there without its warning.
func openExisting(c *cli.Context, cfg open.Config) (objectstore.Store, error) {
	if cfg.MissingDir() {
		return nil, fmt.Errorf("%s: %w: check storage.bucket_name in the cluster file, mount its disk, or start the cluster", cfg.Bucket, errNoDirectory)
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
