package verify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// documents is one reading of the registry's documents, with any findings about them.
type documents struct {
	clusterID  string
	cluster    *registry.Cluster // nil if missing or damaged
	cutover    *registry.Cutover // nil unless it keeps a cluster from beginning
	followed   registry.Followed
	fence      record.Revision // the slot of a retired cluster's fence, or 0
	members    *registry.Members
	nodes      []registry.Node
	findings   []Finding
	unreadable map[string]bool // keys that already have a finding
}

// maxDocument limits the size of a document read to discover the cluster id.
const maxDocument = 1 << 20

func (v *verifier) readDocuments(ctx context.Context) (*documents, error) {
	d := &documents{clusterID: v.o.ClusterID, unreadable: map[string]bool{}}
	if d.clusterID == "" {
		id, err := v.clusterID(ctx)
		if err != nil {
			return nil, err
		}
		d.clusterID = id
	}
	reg := registry.New(v.o.Store, d.clusterID)
	err := retry.Request(ctx, func() error {
		c, err := reg.ClusterEvenIfRetired(ctx)
		d.cluster = &c
		if err != nil {
			d.cluster = nil
		}
		doc, _ := registry.DocumentOf(c, err)
		if doc.BelongsToEtcd() {
			d.cutover = &doc.Cutover
		}
		d.followed = doc.Cutover.Followed
		return d.note(registry.ClusterKey, err)
	})
	if err != nil {
		return nil, err
	}
	if err := d.readNodes(ctx, reg); err != nil {
		return nil, err
	}
	err = retry.Request(ctx, func() error {
		m, err := reg.Members(ctx)
		d.members = &m
		if err != nil {
			d.members = nil
		}
		return d.note(registry.MembersKey, err)
	})
	for _, key := range []string{bucket.ElectorLockKey, bucket.CompactorLockKey} {
		if err == nil {
			err = retry.Request(ctx, func() error {
				_, err := leaderlock.Read(ctx, v.o.Store, key, d.clusterID)
				return d.note(key, err)
			})
		}
	}
	return d, err
}

func (d *documents) readNodes(ctx context.Context, reg *registry.Registry) error {
	return retry.Request(ctx, func() error {
		nodes, problems, err := reg.NewNodeList().Refresh(ctx)
		if err != nil {
			return err
		}
		d.nodes = nodes
		for _, p := range problems {
			if err := d.note(keyOf(p, registry.NodesPrefix), p); err != nil {
				return err
			}
		}
		return nil
	})
}

// clusterID returns the first cluster id found in the documents, or "". readDocuments then checks that they all agree.
func (v *verifier) clusterID(ctx context.Context) (id string, err error) {
	keys := []string{registry.ClusterKey, registry.MembersKey, bucket.ElectorLockKey}
	for _, key := range keys {
		var b []byte
		err := retry.Request(ctx, func() (err error) {
			b, _, err = objectstore.ReadAll(ctx, v.o.Store, key, maxDocument)
			return err
		})
		var doc struct {
			ClusterID string `json:"cluster_id"`
		}
		switch {
		case bucket.Gone(err):
		case err != nil:
			return "", fmt.Errorf("verify: %w", err)
		case json.Unmarshal(b, &doc) == nil && doc.ClusterID != "":
			return leaderlock.ClusterIDOf(doc.ClusterID), nil
		}
	}
	return "", nil
}

// note records a finding if err means that a document is invalid, and returns other errors. Missing documents are left
// to checkPresence.
func (d *documents) note(key string, err error) error {
	var damaged *registry.DamagedError
	var mismatch *registry.ClusterMismatchError
	var lock *leaderlock.DamagedError
	f := Finding{Severity: Error, Kind: KindDocument, Key: key, Next: "restore it from an older version of the object; netsyctl never overwrites an object that it can't parse"}
	switch {
	case err == nil, errors.Is(err, registry.ErrNotFound), bucket.Gone(err):
		return nil
	case errors.As(err, &mismatch):
		f.Kind, f.Next = KindCluster, "two clusters must not share a bucket and key prefix: find out whose object this is"
	case errors.As(err, &damaged), errors.As(err, &lock), errors.As(err, new(*objectstore.TooLargeError)):
	default:
		return fmt.Errorf("verify: %w", err)
	}
	f.Message = err.Error()
	d.findings, d.unreadable[key] = append(d.findings, f), true
	return nil
}

// keyOf returns the key of the document that err is about. If err names no document, it returns the second argument.
func keyOf(err error, otherwise string) string {
	var damaged *registry.DamagedError
	var mismatch *registry.ClusterMismatchError
	switch {
	case errors.As(err, &damaged):
		return damaged.Key
	case errors.As(err, &mismatch):
		return mismatch.Key
	default:
		return otherwise
	}
}

// origin returns the revision after which the log begins, or -1 if unknown.
func (d *documents) origin(c *bucket.Contents) record.Revision {
	switch {
	case d.cluster != nil:
		return d.cluster.Origin
	case !d.followed.IsZero():
		return d.followed.Origin(objectlog.Newest(c.Snapshots).Revision)
	case c.IsCopy():
		return c.CopyOrigin()
	case len(c.Chunks) == 0 && len(c.Snapshots) == 1:
		return c.Snapshots[0].Revision // the bucket was seeded with a snapshot, but the cluster never started
	case len(c.Snapshots) == 0:
		return 0
	default:
		return -1
	}
}

// checkDocuments checks the documents against each other and against the history. It takes two readings of the
// documents: "was" from before the history was read, and "now" from afterwards.
func checkDocuments(r *Report, was, now *documents, c *bucket.Contents, h *pass) {
	for _, f := range now.findings {
		r.add(f)
	}
	checkPresence(r, now, c)
	if now.cluster != nil {
		checkEpochs(r, now.cluster, h.epoch)
	}
	if was.cluster != nil {
		checkRevisions(r, was.cluster, c, record.Pos{Epoch: r.Totals.LastEpoch, Revision: r.Totals.Last})
	}
	if was.members != nil || now.members != nil {
		checkMembers(r, was, now)
	}
}

// checkPresence reports missing documents.
func checkPresence(r *Report, d *documents, c *bucket.Contents) {
	begun := len(c.Chunks) > 0 || d.members != nil // registrations don't count, because nodes register before a cluster is created
	switch {
	case d.cluster != nil || d.unreadable[registry.ClusterKey]:
	case c.IsCopy():
		r.add(Finding{Note, KindBootstrap, bucket.CopyKey, "marks this bucket as a copy: no cluster can run in it", "netsyctl restore begins a cluster from it"})
	case !d.followed.IsZero() && d.members == nil:
		r.add(Finding{Note, KindBootstrap, registry.ClusterKey, "marks this history as copied from an etcd: a cluster begins with it only after a cutover", ""})
	case begun:
		r.add(Finding{Error, KindDocument, registry.ClusterKey, "is missing, but there was a cluster", "restore it from an older version of the object; without it no elector can continue"})
	case d.cutover != nil:
		r.add(Finding{Warning, KindBootstrap, registry.ClusterKey, fmt.Sprintf("holds a cutover from etcd that is %s: no cluster can begin here", d.cutover.State),
			"finish it by running the import with --cutover"})
	case len(c.Snapshots) > 0:
		r.add(Finding{Note, KindBootstrap, registry.ClusterKey, "does not exist yet: the cluster that is started here begins with the snapshot", ""})
	default:
		r.add(Finding{Note, KindBootstrap, registry.ClusterKey, "does not exist: no cluster has begun here", "check storage in the cluster file if there should be one"})
	}
	if d.cluster != nil && d.cluster.Epoch > 0 && d.members == nil && !d.unreadable[registry.MembersKey] {
		r.add(Finding{Error, KindDocument, registry.MembersKey, "is missing, but Primaries have been elected", "restore it from an older version of the object; otherwise nodes get other member ids"})
	}
}

// checkEpochs checks that no file has a higher epoch than cluster.json, where every term is recorded first.
func checkEpochs(r *Report, c *registry.Cluster, highest record.Epoch) {
	if highest > c.Epoch {
		r.add(Finding{Error, KindEpochs, registry.ClusterKey, fmt.Sprintf("says epoch %d, but there are files of epoch %d", c.Epoch, highest),
			"it was rolled back, or the files are another cluster's: restore its newest version"})
	}
}

// checkRevisions checks the floor and the origin in cluster.json against the data files.
func checkRevisions(r *Report, c *registry.Cluster, b *bucket.Contents, end record.Pos) {
	if floor := c.Floor(); floor.Compare(end) != nil {
		r.add(Finding{Error, KindDocument, registry.ClusterKey, fmt.Sprintf("says that the log had reached revision %d, but it ends at %d", floor.Revision(), end.Revision),
			"the newest chunks are missing: put them back, or start a node whose data directory has them, and look for lifecycle rules on the bucket"})
	}
	if c.Origin == 0 {
		return
	}
	// The two newest snapshots are never deleted, so with fewer than two, the origin snapshot must still exist.
	if n := len(b.Snapshots); n == 0 || (n == 1 && b.Snapshots[0].Revision != c.Origin) {
		r.add(Finding{Error, KindSnapshot, objectlog.SnapshotKey(c.Origin), "is missing: the cluster began with it, and fewer than two newer ones exist", "something other than Netsy removed it: look for lifecycle rules on the bucket, and restore it"})
	}
	if !c.Cutover().Followed.IsZero() { // it has chunks from before a gap
		return
	}
	for _, ch := range b.Chunks {
		if ch.Revision <= c.Origin {
			r.add(Finding{Note, KindForeign, ch.Key, fmt.Sprintf("precedes the history that the cluster began with, at revision %d", c.Origin), "no node reads it; a bucket that was rebuilt keeps such chunks"})
		}
	}
}

// checkMembers checks that every node has a member id. A new node gets one within a heartbeat or two, so nodes from the
// first reading are checked against members.json from the second.
func checkMembers(r *Report, was, now *documents) {
	has := func(id string) bool { return now.members != nil && now.members.IDs[id] != 0 }
	for _, n := range was.nodes {
		if !has(n.NodeID) {
			r.add(Finding{Warning, KindMember, registry.NodeKey(n.NodeID), "is registered, but has no member id in members.json", "an elector assigns one: check that an elector is running"})
		}
	}
	if was.cluster == nil {
		return
	}
	for _, ref := range append([]registry.NodeRef{was.cluster.Primary}, was.cluster.Durability.Voters...) {
		if !ref.IsZero() && !has(ref.NodeID) {
			r.add(Finding{Error, KindMember, registry.ClusterKey, fmt.Sprintf("names %s, which has no member id in members.json", ref), "members.json was replaced by an older version: restore its newest"})
			return
		}
	}
}

// checkForeign reports foreign keys, and a leftover bootstrap object.
func (v *verifier) checkForeign(ctx context.Context, r *Report, c *bucket.Contents) error {
	for _, o := range c.Foreign {
		f := Finding{Warning, KindForeign, o.Key, "Netsy makes no such key", "move it away, or give Netsy a key prefix of its own"}
		if objectlog.IsStray(o.Key) {
			switch err := objectlog.CheckStrays(ctx, v.o.Store, o); {
			case errors.Is(err, objectlog.ErrForeignKey):
				f.Severity = Error
				f.Next = "restore its name, or move it away if it is a copy: nodes and the compactor stop at a misnamed data file"
			case err != nil:
				return fmt.Errorf("verify: %w", err)
			}
		}
		r.add(f)
	}
	if c.Has(bucket.BootstrapKey) {
		r.add(Finding{Note, KindBootstrap, bucket.BootstrapKey, "is there", "it is ignored once the cluster has started"})
	}
	return nil
}
