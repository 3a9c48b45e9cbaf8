package follow

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/migrate/cutover"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

// handoverEpoch is the epoch of the one revision that a cutover adds to etcd's.
const handoverEpoch = etcdsnap.Epoch + 1

// Importer is the cutover.Importer for a followed bucket. It takes the follower's place.
type Importer struct {
	Etcd     *remote.Client
	Store    objectstore.Store
	Dir      string
	Progress cutover.Progress

	ttls      map[int64]int64 // of all leases, before the fence
	ttlsAfter record.Revision // etcd had this revision when they were read

	attempt registry.Cutover
	log     *log
	auth    authVersion       // the version of etcd's users that this cutover last saw
	users   map[string][]byte // by the keys of their records; nil while the bucket's are current
}

// Prepare implements cutover.Importer. It catches up with etcd, and reads the users and the leases' TTLs, so that little is left
// to do under the fence.
func (c *Importer) Prepare(ctx context.Context, attempt registry.Cutover) (err error) {
	c.attempt = attempt
	c.Progress.Step("taking over from the follower, while etcd keeps working")
	if err := c.catchUp(ctx); err != nil {
		return err
	}
	c.auth = authVersionOf(c.log.users)
	if err := c.refreshUsers(ctx); err != nil {
		return err
	}
	c.Etcd.PreferLeader()
	c.ttlsAfter = c.log.revision
	if c.ttls, _, err = remote.Leases(ctx, c.Etcd); err != nil { // one request for each lease, which would take too long under the fence
		return err
	}
	return c.catchUp(ctx)
}

func (c *Importer) mayWrite(ctx context.Context) error {
	return cutover.CheckPending(ctx, c.Store, c.attempt)
}

// catchUp uploads etcd's revisions up to the present. A last upload of the follower, or another run of the cutover, may take the same
// slot of the log. catchUp then loads the log again.
func (c *Importer) catchUp(ctx context.Context) (err error) {
	for range retry.Attempts {
		if c.log == nil {
			if c.log, err = openLog(ctx, c.Store, objectlog.Options{}, c.mayWrite); err != nil {
				return err
			}
		}
		if pendingGap(c.attempt.Followed, c.log.revision) != nil {
			return errors.New("the bucket needs a snapshot of etcd: let the follower catch up first")
		}
		err = c.log.withWatch(ctx, c.Etcd, c.Dir, func(w *watch) error { return w.sync(ctx) })
		if !errors.As(err, new(*objectlog.SlotLostError)) && !errors.Is(err, objectlog.ErrSlotFreed) {
			break
		}
		c.log = nil
	}
	if errors.As(err, new(*gapError)) {
		return fmt.Errorf("%w: let the follower catch up first", err)
	}
	return err
}

// refreshUsers reads the users and roles if they have changed. Only a snapshot has the passwords.
func (c *Importer) refreshUsers(ctx context.Context) error {
	current, err := askAuthVersion(ctx, c.Etcd)
	if err != nil || current == c.auth {
		return err
	}
	c.Progress.Step("users or roles have changed, so reading them from a snapshot of etcd")
	file, err := c.Etcd.Snapshot(ctx, c.Dir, func(n, of int64) { c.Progress.At("bytes of etcd's snapshot", n, of) })
	if err != nil {
		return err
	}
	defer file.Close()
	users, err := readUsers(ctx, file, current)
	if err != nil {
		return err
	}
	c.auth, c.users = users.version, users.values
	return nil
}

// Copy implements cutover.Importer. It uploads the fenced etcd's last writes, and sets aside one more revision, with the leases
// and any changed users.
func (c *Importer) Copy(ctx context.Context, fenced record.Revision) (h registry.Handover, err error) {
	if err := c.copyLastWrites(ctx, fenced); err != nil {
		return h, err
	}
	ttls, _, err := remote.LeasesGiven(ctx, c.Etcd, c.log.heldSince(c.ttlsAfter, c.ttls))
	if err != nil {
		return h, err
	}
	if h.Compaction, err = c.compaction(ctx); err != nil {
		return h, err
	}
	now := time.Now()
	// The new cluster begins with this epoch, which is above the chunk's and no lower than the clock's.
	h.Epoch = restore.Past{}.With(record.Pos{Epoch: handoverEpoch}).EpochAbove(now)
	h.Key, err = c.storeOutsideLog(ctx, c.log.handoverRecords(ttls, c.users, now))
	return h, err
}

func (c *Importer) copyLastWrites(ctx context.Context, fenced record.Revision) error {
	if err := c.catchUp(ctx); err != nil {
		return err
	}
	if c.log.revision != fenced {
		return fmt.Errorf("etcd has moved from revision %d to %d, so its fence was lifted for a while", fenced, c.log.revision)
	}
	if err := c.log.checkSame(ctx, c.Etcd); err != nil {
		return err
	}
	return c.refreshUsers(ctx)
}

// heldSince returns those of the given TTLs that are still valid. A lease qualifies if one of its keys is unchanged since the revision at
// which the TTLs were read. Any other lease may have been revoked since, and granted again with another TTL.
func (s *state) heldSince(revision record.Revision, ttls map[int64]int64) map[int64]int64 {
	held := map[int64]int64{}
	for _, e := range s.keys {
		if ttl, known := ttls[e.lease]; known && e.ModRevision <= revision {
			held[e.lease] = ttl
		}
	}
	return held
}

// compaction returns the new cluster's compaction revision: etcd's, or the bucket's origin if that is later.
func (c *Importer) compaction(ctx context.Context) (record.Revision, error) {
	compacted, err := remote.Compacted(ctx, c.Etcd)
	return max(compacted, c.attempt.Followed.Origin(c.log.revision)), err
}

// handoverRecords returns the revision that gives the history what a watch doesn't show: all leases, and
// the users, unless those are nil.
func (s *state) handoverRecords(ttls map[int64]int64, users map[string][]byte, now time.Time) []record.Record {
	c := s.begin(handoverEpoch, now)
	c.put([]byte(record.EpochStartKey), nil, 0)
	wanted := map[string][]byte{}
	for id, ttl := range ttls {
		wanted[string(record.LeaseKey(id))] = leaseValue(ttl)
	}
	for _, id := range slices.Sorted(maps.Keys(s.unused)) {
		if _, lives := ttls[id]; !lives {
			c.delete(record.LeaseKey(id))
		}
	}
	if users != nil {
		c.setUsers(users)
	}
	c.putChanged(wanted)
	return c.records
}

// storeOutsideLog stores the hand-over's chunk under a temporary key, and returns that key. Cutover.Finish moves the chunk
// into the log once cluster.json records the hand-over. Until then it must stay out: after an abort, etcd uses the same revision
// for its next write.
func (c *Importer) storeOutsideLog(ctx context.Context, records []record.Record) (key string, err error) {
	if recordsSize(records) > limit.Revision {
		return "", fmt.Errorf("etcd's users, and its leases without keys, exceed %s: cut over into an empty prefix", text.Size(limit.Revision))
	}
	dataKey, err := encryption.WriteKey(ctx, c.Store, retry.Attempts)
	if err != nil {
		return "", err
	}
	var id [16]byte
	rand.Read(id[:]) // it never fails
	header := datafile.Header{
		Kind: datafile.Chunk, LeaderID: bucket.FollowerID, CreatedAt: time.Now().UTC(), Epoch: handoverEpoch, ChunkID: datafile.ChunkID(id[:]),
	}
	body, err := datafile.EncryptChunk(dataKey, header, records)
	if err != nil {
		return "", err
	}
	key = bucket.HandoverPrefix + strings.ToLower(rand.Text())
	return key, create(ctx, c.Store, key, body)
}

// create writes an object unless it exists, and retries transient errors. An existing object counts as success: an earlier
// attempt may have written it and lost the answer. So the caller must ensure that all writers of key write the same body.
func create(ctx context.Context, store objectstore.Store, key string, body []byte) (err error) {
	for n := 1; ; n++ {
		_, err = store.Put(ctx, key, body, objectstore.IfAbsent())
		if err == nil || errors.Is(err, objectstore.ErrPreconditionFailed) {
			return nil
		}
		if errors.Is(err, objectstore.ErrPermanent) || n == retry.Attempts {
			return err
		}
		if retry.Pause(ctx, n) != nil {
			return err
		}
	}
}
