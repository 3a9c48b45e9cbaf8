package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/migrate/compare"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/record"
)

// everyKey selects all keys, as both bounds of a range.
var everyKey = []byte{0}

// sampleKeys is the number of keys in each of checkSame's two samples.
const sampleKeys = 16

// behindError means that etcd is at an earlier revision than the follower has seen. Following doesn't stop for good, because a member may
// only have started without its disk. The error matches remote.ErrOtherCluster, so that the client tries the other members.
type behindError struct{ revision, after record.Revision }

func (e *behindError) Error() string {
	return fmt.Sprintf("etcd is back at revision %d, after %d: if it lacks its disk, mount that; "+
		"if it was restored, follow it into a new prefix", e.revision, e.after)
}

func (e *behindError) Unwrap() error { return remote.ErrOtherCluster }

// checkNotBehind returns etcd's revision, which must not be below one that it has had.
func checkNotBehind(ctx context.Context, etcd grpc.ClientConnInterface, had record.Revision) (record.Revision, error) {
	current, err := remote.Revision(ctx, etcd)
	if err == nil && current < had {
		err = &behindError{current, had}
	}
	return current, err
}

// checkSame cheaply tests whether etcd has the history that led to s. It compares the number of keys, the first keys, and the keys of the
// last revision. If etcd has compacted s.revision, it samples etcd's current state, which must be able to descend from s.
func (s *state) checkSame(ctx context.Context, etcd grpc.ClientConnInterface) error {
	if _, err := checkNotBehind(ctx, etcd, s.revision); err != nil {
		return err
	}
	err := s.checkSamples(ctx, pb.NewKVClient(etcd), s.revision)
	if errors.Is(err, rpctypes.ErrGRPCCompacted) {
		return s.checkSamples(ctx, pb.NewKVClient(etcd), 0)
	}
	return err
}

func (s *state) checkSamples(ctx context.Context, etcd pb.KVClient, at record.Revision) error {
	samples := []*pb.RangeRequest{{Key: everyKey, RangeEnd: everyKey, Limit: sampleKeys, Revision: int64(at)}}
	for key := range s.changed {
		if len(samples) <= sampleKeys && !record.IsReserved([]byte(key)) {
			samples = append(samples, &pb.RangeRequest{Key: []byte(key), Revision: int64(at)})
		}
	}
	for i, req := range samples {
		resp, err := etcd.Range(ctx, req)
		if err != nil {
			return fmt.Errorf("reading etcd's keys: %w", err)
		}
		if i == 0 && at > 0 && resp.Count != int64(len(s.keys)) {
			return diverged("at revision %d, etcd has %s, and the bucket %d", at, text.Plural(resp.Count, "key"), len(s.keys))
		}
		for _, kv := range resp.Kvs {
			if err := s.checkDescends(stateOf(kv), kv.Key, kv.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkEquals compares all keys with a snapshot of etcd, which must have the state's revision.
func (s *state) checkEquals(ctx context.Context, file *etcdsnap.File) error {
	differences := len(s.keys)
	plan := etcdsnap.Plan{Revision: s.revision, Purged: s.revision, Start: s.revision + 1}
	_, err := file.Convert(ctx, plan, etcdsnap.Options{Now: time.Now(), KeepLeases: true}, func(r *record.Record) error {
		ours, exists := s.keys[string(r.Key)]
		theirs := entryOf(r)
		theirs.lease = cmp.Or(theirs.lease, ours.lease) // a conversion detaches leases that have ended
		switch {
		case r.Internal():
		case !exists:
			differences++
		case ours == theirs:
			differences--
		}
		return nil
	})
	if err == nil && differences > 0 {
		return diverged("they have %s at revision %d", text.Plural(differences, "difference"), s.revision)
	}
	return err
}

// CheckCluster checks that an etcd has the followed one's id, and that following has not stopped.
func CheckCluster(ctx context.Context, etcd *remote.Client, doc registry.Cutover) error {
	if _, err := remote.Revision(ctx, etcd); err != nil {
		return err
	}
	if err := etcd.CheckID(doc.EtcdID); err != nil {
		return err
	}
	if doc.Followed.Stopped != "" {
		return stopped(doc)
	}
	return nil
}

// CheckHistory checks by samples that an etcd has the bucket's history. The cluster id doesn't prove
// that, because etcd derives it from its flags.
func CheckHistory(ctx context.Context, etcd *remote.Client, src replay.Source) error {
	s, err := loadState(ctx, src)
	if err != nil {
		return err
	}
	return s.checkSame(ctx, etcd)
}

// Compare reads all keys of etcd and of the bucket at one revision, and returns their number.
func Compare(ctx context.Context, etcd *remote.Client, src replay.Source, at record.Revision, progress func(keys, of int64)) (int, error) {
	inEtcd, err := compare.ReadEtcd(ctx, etcd, at, progress) // etcd first, because it may soon compact the revision
	if err != nil {
		return 0, err
	}
	inBucket, _, err := compare.ReadBucket(ctx, src, at)
	if err != nil {
		return 0, err
	}
	if found := compare.DiffKeys(inEtcd, inBucket); len(found) > 0 {
		return 0, diverged("they have %s at revision %d", text.Plural(len(found), "difference"), at)
	}
	return inEtcd.Keys(), nil
}
