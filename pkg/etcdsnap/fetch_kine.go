package etcdsnap

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// kineHealthKey exists in every kine database.
	kineHealthKey = "/registry/health"
	// kineCompactKey holds kine's compaction bookkeeping, which isn't imported.
	kineCompactKey = "compact_rev_key"
)

var errCollation = fmt.Errorf("%w: kine has the key %s, but doesn't list it below /, so its database doesn't sort keys by their bytes. "+
	`In PostgreSQL, run ALTER TABLE kine ALTER COLUMN name TYPE text COLLATE "C", and import again`, ErrIncomplete, kineHealthKey)

// restOfKine reads the keys that the range below "/" missed, and compares the total with kine's count of all keys.
//
// kine delegates ranges to its database, so a range misses keys if the database uses a locale's collation, and no upper
// bound suits all databases. Only an unpaged listing of all names and single-key reads work everywhere.
func (f *fetch) restOfKine(ctx context.Context) error {
	all := []byte{0}
	counted, err := f.kv.Range(ctx, &pb.RangeRequest{Key: all, RangeEnd: all, CountOnly: true, Revision: int64(f.revision)})
	var names *pb.RangeResponse
	if err == nil {
		names, err = f.kv.Range(ctx, &pb.RangeRequest{Key: all, RangeEnd: all, KeysOnly: true})
	}
	// Older versions support only prefix ranges. For this range they return nothing, or a database error.
	if code := status.Code(err); code == codes.Unknown || code == codes.Unimplemented || (err == nil && counted.Count == 0) {
		if f.missorted {
			return errCollation
		}
		f.leaveOut("this kine doesn't list all of its keys, so only those below / are imported, where Kubernetes keeps everything")
		return nil
	}
	if err != nil {
		return fmt.Errorf("etcdsnap: listing all keys: %w", err)
	}
	want := counted.Count
	for _, kv := range names.Kvs {
		switch {
		case kv.CreateRevision > int64(f.revision), f.taken[string(kv.Key)]:
		case string(kv.Key) == kineCompactKey:
			want--
		default:
			if err := f.key(ctx, kv.Key); err != nil {
				return err
			}
			if f.o.Progress != nil {
				f.o.Progress(int64(len(f.taken)), want)
			}
		}
	}
	switch got := int64(len(f.taken)); {
	case got >= want:
		return nil
	case f.missorted:
		return errCollation
	default:
		return fmt.Errorf("%w: kine counts %d keys at revision %d, but %d were found: stop its clients, and import its current revision",
			ErrIncomplete, want, f.revision, got)
	}
}
