package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/daemon/internal/etcdflags"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
	"github.com/netsy-io/netsy/pkg/server"
)

// dataCheckTimeout bounds checkNoOtherData, which contacts the bucket only if the data directory holds other data.
const dataCheckTimeout = 20 * time.Second

// checkNoOtherData prevents a node that replaces etcd from starting an empty cluster while its data is still in etcd's
// files or in a previously used bucket.
func checkNoOtherData(ctx context.Context, c *etcdflags.Config) error {
	ctx, cancel := context.WithTimeout(ctx, dataCheckTimeout)
	defer cancel()
	p := c.Process
	member, own := filepath.Join(p.DataDir, etcdflags.MemberDir), filepath.Join(p.DataDir, etcdflags.OwnBucket)
	switch {
	case present(filepath.Join(member, "snap")) || present(filepath.Join(member, "wal")):
		return refusal("%s holds etcd's files, which Netsy doesn't read. %s", p.DataDir, adviseImport(ctx, c, member))
	case p.Bucket == own && !present(own) && disklog.Exists(p.DataDir):
		return refusal("the node in %s has run with a bucket, and now none is named: set NETSY_BUCKET again. If its bucket was %s, "+
			"create that directory, and rebuild it as in docs/recover/lost-disks-or-bucket.md", p.DataDir, own)
	case p.Bucket == own || !isActiveBucket(ctx, own):
		return nil
	}
	if filled, err := askBucket(ctx, p.Cluster.Storage, p.CredentialsDir, holdsHistory); err != nil || filled {
		return err // if the bucket has a history, the node later compares it with its own
	}
	return refusal("the data is in %s, which has served as the bucket, and %s holds no cluster. Keep the data directory. If the member "+
		"has never run, start it once without NETSY_BUCKET. Move the data with: %s. Then start the member again", own, p.Cluster.Storage.URL(),
		advice.Netsyctl("cluster", "move", "--bucket", own, "--into", bucketURL(p)))
}

func refusal(format string, args ...any) error {
	return &server.Misconfigured{Err: fmt.Errorf(format, args...)}
}

func present(path string) bool {
	_, err := os.Stat(path)
	return err == nil || errors.Is(err, fs.ErrPermission)
}

func bucketURL(p *config.Process) string {
	if p.Bucket == "" {
		return p.Cluster.Storage.FullURL(p.Cluster.Storage.URL())
	}
	return p.Cluster.Storage.FullURL(p.Bucket)
}

// adviseImport returns instructions for importing the files in etcd's member directory into a bucket.
func adviseImport(ctx context.Context, c *etcdflags.Config, member string) string {
	p := c.Process
	found, err := askBucket(ctx, p.Cluster.Storage, p.CredentialsDir, surveyTarget)
	if err != nil {
		found = targetIsFree // the import will report the bucket's error
	}
	switch found {
	case targetIsRevoked:
		return fmt.Sprintf("etcd needs them, because %v: cut over into a new prefix, and give this node its own --data-dir", registry.ErrRevoked)
	case targetAwaitsCutover:
		return "etcd needs them until the cutover has ended, so give this node its own --data-dir"
	}
	first, keyFlags := server.AdviseKey(p)
	command := func(flags ...string) string {
		words := advice.Netsyctl("import", "etcd", "--snapshot", filepath.Join(member, "snap", "db"), "--skip-hash-check")
		return text.Command(slices.Concat(words, keyFlags, flags)...)
	}
	importOwn := func(target ...string) string {
		// No client has seen a later revision than the member that stopped last, so its file needs no jump. A restored
		// snapshot does, and so may a directory whose WAL can't be read.
		if served, _ := etcdsnap.HasServed(ctx, member); served {
			target = append([]string{"--keep-revisions"}, target...)
		}
		return fmt.Sprintf("Stop etcd's clients, then all of its members, and %simport the data once, on the member that stopped last: %s",
			first, command(target...))
	}
	const thenStart = "Then start every member with that NETSY_BUCKET and a new data directory, and keep the old one"
	if found == targetHasWrites {
		return fmt.Sprintf("%s has data already. If you have imported it from this etcd, only move %s away. If these files are a restored "+
			"snapshot, %simport them into an empty prefix: %s. %s", p.Cluster.Storage.URL(), member, first, command("--bucket", freshURL(p)), thenStart)
	}
	if found == targetIsEmptyCluster {
		return fmt.Sprintf("%s holds an empty cluster, so the import needs another prefix. %s. %s",
			p.Cluster.Storage.URL(), importOwn("--bucket", freshURL(p)), thenStart)
	}
	target := []string{"--bucket", bucketURL(p)}
	if p.Bucket == "" {
		target = []string{"--config", p.ConfigFile}
	}
	return fmt.Sprintf("%s. Then move %s away on every member", importOwn(target...), member)
}

// freshURL returns an unused prefix beside the process's own.
func freshURL(p *config.Process) string {
	path, query, _ := strings.Cut(bucketURL(p), "?")
	path = strings.TrimSuffix(path, "/")
	if p.Cluster.Storage.KeyPrefix == "" && p.Cluster.Storage.Provider != config.ProviderFile {
		path += "-restored/netsy" // a cluster at the bucket's root uses every prefix, so suggest another bucket
	}
	return strings.TrimSuffix(path+time.Now().UTC().Format("-20060102-150405")+"?"+query, "?")
}

// isActiveBucket reports whether dir is a bucket whose data has not been moved elsewhere.
func isActiveBucket(ctx context.Context, dir string) bool {
	s := config.Storage{Provider: config.ProviderFile, BucketName: dir}
	active, _ := askBucket(ctx, s, "", func(state *bucket.State) bool {
		return holdsHistory(state) && !slices.Contains([]bucket.Kind{bucket.Copy, bucket.MoveTarget, bucket.Retired}, state.Kind())
	})
	return active
}

// holdsHistory reports whether a bucket contains a cluster, or a snapshot to start one from.
func holdsHistory(state *bucket.State) bool {
	return state.Has(registry.ClusterKey, objectlog.SnapshotPrefix)
}

// importTarget is what adviseImport must know of the process's bucket.
type importTarget int

const (
	targetIsFree importTarget = iota
	targetIsRevoked
	targetAwaitsCutover
	targetHasWrites
	targetIsEmptyCluster
)

func surveyTarget(state *bucket.State) importTarget {
	switch {
	case state.Document().Cutover.State == registry.CutoverRevoked:
		return targetIsRevoked
	case state.Kind() == bucket.CutoverTarget:
		return targetAwaitsCutover
	case state.HasWrites():
		return targetHasWrites
	case holdsHistory(state):
		return targetIsEmptyCluster
	}
	return targetIsFree
}

// askBucket answers a question about a bucket. For a missing directory it returns the zero answer, and doesn't create it.
func askBucket[T any](ctx context.Context, s config.Storage, credentialsDir string, question func(*bucket.State) T) (answer T, err error) {
	cfg := s.Open()
	cfg.CredentialsDir = credentialsDir
	if cfg.MissingDir() {
		return answer, nil
	}
	st, err := open.Open(ctx, cfg)
	if err != nil {
		return answer, err
	}
	state := bucket.Inspect(ctx, st)
	return question(state), state.Err()
}
