package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/backup"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/leaderlock"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
	"github.com/netsy-io/netsy/pkg/identity"
)

// observation is the input to the diagnosis in status, verify and recover.
type observation struct {
	*findings.Observation
	unasked error // why the nodes were not queried, or nil if they were
}

// observe reads the bucket's documents, and queries the nodes if it has credentials. A bucket without a cluster is not
// an error.
func (b *clusterBucket) observe(c *cli.Context) (o observation, err error) {
	var ask clusterview.Ask
	d, unasked := dialer(c, b.clusterID)
	if unasked == nil {
		if err := d.Source.CheckExpiry(); err != nil { // with an expired certificate, all nodes would appear to be down
			return o, fmt.Errorf("netsyctl's own certificate: %w", err)
		}
		ask = clusterview.AskBy(d)
	}
	v, err := clusterview.Collect(c.Context, b.store, b.clusterID, ask)
	switch {
	case findings.NotBegun(err) || registry.Retired(err):
		o.Observation = &findings.Observation{View: new(clusterview.Parts).View(b.clusterID, b.store.String()), Now: time.Now()}
		o.Trouble, o.Copy = err, b.asCopy(c.Context)
		o.Filled, o.Waiting = b.onlySnapshots(c.Context), b.newNodes(c.Context, ask)
		state := bucket.Inspect(c.Context, b.store)
		o.Unused = state.Kind() == bucket.Empty && !state.InUse() && state.Err() == nil
	case err != nil:
		return o, err
	default:
		if ask != nil {
			v.Certificates = clusterview.Certificates(c.Context, d.Source, v)
			v.DropElectors(clusterview.StoppedElectors(c.Context, d.Source, v))
		}
		o.Observation = findings.Fresh(v, time.Now())
		if ask != nil && d.Source.IsSelfSigned() && o.Unheard() != nil {
			b.compareClocks(c.Context, o.Observation, d.Source.Identity())
		}
	}
	if errors.As(unasked, new(*target.UnwritableError)) {
		o.Unwritable = unasked
	}
	o.NoKeyring = errors.Is(unasked, keyring.ErrLost)
	o.unasked, o.URL = unasked, chosen(c).URL()
	o.Target = adviceTarget(c)
	return o, nil
}

// compareClocks measures the clock skew of this machine and of the nodes that reject its certificate. Skew that can't
// be measured is treated as zero.
func (b *clusterBucket) compareClocks(ctx context.Context, o *findings.Observation, own identity.Identity) {
	o.OwnClockAhead, _ = trust.ClockAhead(ctx, b.store, own)
	o.ClockAhead = map[string]time.Duration{}
	lock, _ := leaderlock.ReadStatus(ctx, b.store, bucket.ElectorLockKey, b.clusterID)
	for _, a := range o.View.Answers {
		if id := a.Registered.NodeID; errors.Is(a.Err, clusterview.ErrCertificateRejected) {
			o.ClockAhead[id], _ = trust.ClockAhead(ctx, b.store, identity.Identity{ClusterID: b.clusterID, Role: identity.RolePeer, Name: id})
			if strings.HasPrefix(lock.LeaderID, "node-"+id+"/") {
				o.ClockAheadNow = map[string]time.Duration{id: lock.ClockAhead()}
			}
		}
	}
}

// onlySnapshots reports whether the bucket is known to have a snapshot but no log, which is its state after an import
// or a restore.
func (b *clusterBucket) onlySnapshots(ctx context.Context) bool {
	state := bucket.Inspect(ctx, b.store)
	return state.FirstChunk() == "" && state.Has(objectlog.SnapshotPrefix) && state.Err() == nil
}

// newNodes returns the registered nodes of a bucket without a cluster, if all of them answer that
// they have never had any data. Nothing is lost then.
func (b *clusterBucket) newNodes(ctx context.Context, ask clusterview.Ask) (names []string) {
	nodes, _, err := b.reg.NewNodeList().Refresh(ctx)
	kind := bucket.Inspect(ctx, b.store).Kind()
	if err != nil || ask == nil || (kind != bucket.Empty && kind != bucket.Seeded) {
		return nil
	}
	for _, a := range clusterview.AskAll(ctx, nodes, ask) {
		if a.Answer == nil || a.Answer.Tail.Revision > 0 || a.Answer.History.Mismatch != nil {
			return nil
		}
		names = append(names, a.Registered.NodeID)
	}
	return names
}

// asCopy describes the bucket as a copy of another bucket. It returns nil if the bucket is not known to be a copy.
func (b *clusterBucket) asCopy(ctx context.Context) *findings.Copy {
	marker, _ := backup.ReadMarker(ctx, b.store)
	if marker == nil {
		return nil
	}
	moving := bucket.Inspect(ctx, b.store).Has(bucket.CopyMoveKey)
	return &findings.Copy{Source: marker.Source, Moving: moving}
}

// observeDisk reads the last bucket state recorded in a stopped node's data directory.
func observeDisk(ctx context.Context, dir string) (d *findings.Disk, err error) {
	d = &findings.Disk{}
	if d.Dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	switch peeked, err := mvcc.Peek(ctx, dir); {
	case errors.Is(err, mvcc.ErrLocked):
		return nil, fmt.Errorf("%w: its node is running and reachable, so leave out --data-dir", err)
	case err != nil:
		return nil, err
	case !peeked.Used || json.Unmarshal(peeked.Lineage, &d.Seen) != nil:
		return nil, fmt.Errorf("%s has no record of a cluster: name the directory that the node has as --data-dir", dir)
	}
	return d, nil
}

func findingsTable(w io.Writer, found []findings.Finding) {
	for _, f := range found {
		fmt.Fprintf(w, "\n%s: %s\n", strings.ToUpper(string(f.Level)), f)
	}
}

// diagnosedError reports a finding that prevents a command from continuing.
type diagnosedError struct{ findings.Finding }

func (e *diagnosedError) Error() string { return e.String() }
