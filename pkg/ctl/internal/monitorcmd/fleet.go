package monitorcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
)

const (
	// fleetParallel is how many clusters are read at once. Each mostly waits for some dozens of
	// requests in a row. It is below a store's limit on connections.
	fleetParallel = 128
	// rowTimeout ends the reading of one cluster whose requests hang, one after the other. It is long,
	// because on a busy machine all rows are slow.
	rowTimeout = 2 * time.Minute
)

var errRowTimeout = fmt.Errorf("its status could not be read within %v", rowTimeout)

// readFleet reads the status of each cluster directly below the target's prefix.
func readFleet(c *command.Call) (command.Result, error) {
	if dir := c.String("key-dir"); dir != "" {
		if _, err := os.ReadDir(dir); err != nil {
			return nil, command.WrongUse("--key-dir: %v", err)
		}
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, unobserved(c, err)
	}
	names, err := c.Target.Children(c.Context)
	if err != nil {
		return nil, unobserved(c, err)
	}
	f := &fleetStatus{Store: b.Store.String(), Clusters: []fleetRow{}, Others: []otherPrefix{}}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(fleetParallel)
	for _, name := range names {
		g.Go(func() error {
			row, other := readChild(c, name)
			mu.Lock()
			defer mu.Unlock()
			if other != "" {
				f.Others = append(f.Others, otherPrefix{name, other})
			} else {
				f.Clusters = append(f.Clusters, row)
			}
			c.Progress.At("prefixes", int64(len(f.Clusters)+len(f.Others)), int64(len(names)))
			return c.Context.Err()
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	f.summarize()
	if len(f.Clusters) == 0 {
		return f, advice.Errorf("no cluster is directly below %s: name the prefix above the clusters, or for a single one run %s",
			f.Store, advice.Netsyctl("status"))
	}
	return f, f.worst()
}

// readChild returns the row of a prefix's cluster, or else what the prefix holds. A failure becomes a row.
func readChild(parent *command.Call, name string) (row fleetRow, other string) {
	ctx, cancel := context.WithTimeoutCause(parent.Context, rowTimeout, errRowTimeout)
	defer cancel()
	failed := func(err error) fleetRow {
		if errors.Is(context.Cause(ctx), errRowTimeout) {
			err = errRowTimeout
		}
		return failedRow(name, advice.Netsyctl("status", "--bucket", parent.Target.ChildURL(name)).String(), err)
	}
	t, err := parent.Target.Child(ctx, name, keyOf(parent, name))
	if err != nil {
		return failed(err), ""
	}
	defer t.Close(parent.Context)
	c := parent.For(ctx, t)
	c.Stdout = io.Discard
	b, err := c.OpenBucket()
	if err != nil {
		return failed(err), ""
	}
	if other := notACluster(bucket.Inspect(ctx, b.Store)); other != "" {
		return row, other
	}
	result, err := readStatus(c)
	if result == nil {
		return failed(err), ""
	}
	return rowOf(name, c.Advice.Line(advice.Netsyctl("status")), result, err), ""
}

// keyOf returns the master key of the named cluster: its file in --key-dir, or else the command's own key.
func keyOf(c *command.Call, name string) string {
	if dir := c.String("key-dir"); dir != "" {
		file := filepath.Join(dir, name+".key")
		if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
			return file
		}
	}
	return c.Target.MasterKey()
}

// awaitsRestore reports whether a restore has retired the cluster, and has not finished.
func awaitsRestore(s *bucket.State) bool {
	_, err := s.Cluster()
	retired, ok := errors.AsType[*registry.RetiredError](err)
	return ok && retired.Cluster.Move.IsUnfinishedRestore()
}

// notACluster says what a prefix holds in which no cluster is meant to run. It returns "" for all others,
// including those that are unreadable, whose cluster.json is lost, or whose clients wait for a restore.
func notACluster(s *bucket.State) (what string) {
	switch kind := s.Kind(); {
	case kind == bucket.Retired && !awaitsRestore(s):
		what = "retired"
	case kind == bucket.Copy, kind == bucket.MoveTarget:
		what = "a copy"
	case kind == bucket.Seeded && !s.InUse() && s.Document().Kind == registry.KindAbsent:
		what = "not started yet"
	case kind == bucket.Empty && !s.InUse():
		what = "no cluster"
	}
	if s.Err() != nil {
		return ""
	}
	return what
}
