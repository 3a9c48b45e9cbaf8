package primary

import (
	"context"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/record"
)

// kube-apiservers coordinate compactions through one key. Its value is the compaction revision, which they watch to
// drop older states from their caches. Its version elects the compactor: a kube-apiserver skips its turn if the version
// has changed since it last read it. A Primary that compacts automatically takes part like one more kube-apiserver.
const (
	compactRevKey = "compact_rev_key"

	// The range of Kubernetes' keys under its default prefix.
	kubernetesKeys, kubernetesKeysEnd = "/registry/", "/registry0"
)

// announcements lets the sequencer detect a compaction that removed only earlier announcements. Such a compaction isn't
// announced, or an idle store would write at every interval forever.
type announcements struct {
	last      record.Revision // revision of this Primary's last announcement
	lastOther record.Revision // revision of the last write other than an announcement
}

// announceCompaction writes the compaction revision to compactRevKey, if Kubernetes uses this store.
func (c *compaction) announceCompaction(ctx context.Context) {
	if _, err := c.term.propose(ctx, nil, written(nil), c.announcement); err != nil && ctx.Err() == nil {
		c.cfg.Logger.Warn("failed to notify kube-apiserver of a compaction", "event", logevent.CompactionFailed,
			"key", compactRevKey, "error", err)
	}
}

// announceJump queues the announcement as the term's first proposal, without waiting for it. compactRevKey itself may
// be among the lost writes, and a kube-apiserver panics if the key disappears.
func (t *Term) announceJump() {
	t.queue <- &proposal{ctx: t.ctx, eval: t.compaction.announcement, done: make(chan outcome, 1)}
}

// announcement is the evaluator for announceCompaction and announceJump.
func (c *compaction) announcement(w *keyspace.Working, s keyspace.Stamp) (any, *keyspace.Change, error) {
	found, err := w.Range(&pb.RangeRequest{Key: []byte(compactRevKey)})
	if err != nil {
		return nil, nil, err
	}
	kubernetes, err := w.Range(&pb.RangeRequest{Key: []byte(kubernetesKeys), RangeEnd: []byte(kubernetesKeysEnd), CountOnly: true})
	if err != nil {
		return nil, nil, err
	}
	var key *mvccpb.KeyValue
	if len(found.Kvs) > 0 {
		key = found.Kvs[0]
	}
	if w.Revision() != c.announcements.last {
		c.announcements.lastOther = w.Revision()
	}
	compacted := c.cfg.Store.CompactRevision()
	if !mustAnnounce(min(compacted, c.announcements.lastOther), key, kubernetes.Count > 0) {
		return nil, nil, nil
	}
	resp, change, err := w.Put(&pb.PutRequest{Key: []byte(compactRevKey), Value: strconv.AppendInt(nil, int64(compacted), 10)}, s)
	if err == nil {
		c.announcements.last = w.Revision()
	}
	return resp, change, err
}

// mustAnnounce reports whether compactRevKey must be written after a compaction up to rev. key is its current state, or
// nil if it is absent. The key is never created in a store without Kubernetes data.
func mustAnnounce(rev record.Revision, key *mvccpb.KeyValue, hasKubernetesKeys bool) bool {
	if key == nil {
		return hasKubernetesKeys
	}
	announced, err := strconv.ParseInt(string(key.Value), 10, 64)
	return err == nil && announced < int64(rev)
}
