package etcdsnap

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/netsy-io/netsy/pkg/record"
)

// ErrIncomplete means that Fetch couldn't read all of the server's keys.
var ErrIncomplete = errors.New("etcdsnap: keys are missing")

// allKeys reads every key at the revision.
func (f *fetch) allKeys(ctx context.Context) error {
	// Read the keys under "/" first. Every version of kine can list that range, and the response reveals whether the
	// server is kine.
	if err := f.keys(ctx, "/", "0"); err != nil {
		return err
	}
	if len(f.taken) == 0 {
		if err := f.key(ctx, []byte(kineHealthKey)); err != nil {
			return err
		}
		f.missorted = len(f.taken) > 0
	}
	if f.kine {
		return f.restOfKine(ctx)
	}
	if err := f.keys(ctx, "\x00", "/"); err != nil {
		return err
	}
	return f.keys(ctx, "0", "\x00")
}

// The number of keys per page is adjusted to give about pageBytes, based on the previous page.
const (
	pageBytes   = 4 << 20
	minPageKeys = 2    // the previous page's last key, plus a new one
	maxPageKeys = 1000 // stays below gRPC's 2 GiB limit even with etcd's largest values
)

// keys reads a range page by page, and compares the result with the server's count.
//
// Each page starts at the previous page's last key. The usual cursor, that key plus a NUL, would skip keys: kine on
// MySQL turns the NUL into '#', which sorts after a space.
func (f *fetch) keys(ctx context.Context, from, to string) error {
	start, counted := len(f.taken), int64(0)
	req := &pb.RangeRequest{Key: []byte(from), RangeEnd: []byte(to), Limit: 100}
	for {
		resp, err := f.read(ctx, req)
		if err != nil {
			return err
		}
		counted = max(counted, resp.Count) // the Count of a later page covers only the remaining keys
		before, size := len(f.taken), 0
		for _, kv := range resp.Kvs {
			size += proto.Size(kv)
			if err := f.take(kv); err != nil {
				return err
			}
		}
		if f.o.Progress != nil {
			f.o.Progress(int64(len(f.taken)), int64(start)+counted)
		}
		if !resp.More {
			break
		}
		if len(f.taken) == before {
			return fmt.Errorf("%w: the server has more keys after %q, but doesn't list them", ErrIncomplete, req.Key)
		}
		req.Key = resp.Kvs[len(resp.Kvs)-1].Key
		req.Limit = min(max(req.Limit*pageBytes/int64(size), minPageKeys), 2*req.Limit, maxPageKeys)
	}
	if got := int64(len(f.taken) - start); got < counted {
		return fmt.Errorf("%w: the server counts %d keys from %q to %q, but lists %d; import a snapshot of it, if it can make one",
			ErrIncomplete, counted, from, to, got)
	}
	return nil
}

// key reads one key, if it exists at the revision.
func (f *fetch) key(ctx context.Context, key []byte) error {
	resp, err := f.read(ctx, &pb.RangeRequest{Key: key})
	if err != nil || len(resp.Kvs) == 0 {
		return err
	}
	return f.take(resp.Kvs[0])
}

// read sends req at the revision being copied. If no revision was requested, the first response determines it.
func (f *fetch) read(ctx context.Context, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	req.Revision = int64(f.revision)
	resp, err := f.kv.Range(ctx, req)
	switch {
	case errors.Is(err, rpctypes.ErrGRPCCompacted):
		return nil, fmt.Errorf("etcdsnap: the server has compacted revision %d, which was being read: import again: %w", f.revision, err)
	case err != nil:
		return nil, fmt.Errorf("etcdsnap: reading from key %q on: %w", req.Key, err)
	}
	f.revision = cmp.Or(f.revision, record.Revision(resp.GetHeader().GetRevision()))
	f.kine = f.kine || (len(resp.Kvs) > 0 && resp.Kvs[0].Version == 0) // only kine omits versions
	return resp, nil
}

// take stores a key, unless it has already been stored.
func (f *fetch) take(kv *mvccpb.KeyValue) error {
	if f.taken[string(kv.Key)] {
		return nil
	}
	f.taken[string(kv.Key)] = true
	if f.kine { // kine doesn't track versions
		kv.Version = 1
		if kv.CreateRevision != kv.ModRevision {
			kv.Version = 2
		}
	}
	if kv.Lease != 0 && f.held[kv.Lease] == nil {
		f.held[kv.Lease] = kv.Key
	}
	// Sub-revisions only need to be unique, because their order is irrelevant in compacted history.
	e := entry{place: place{revision: record.Revision(kv.ModRevision), sub: int64(len(f.taken))}, kv: kv}
	if e.revision > f.revision {
		return unsupported(e.String(), "key %q is newer than the requested revision %d: the server can't read past revisions", kv.Key, f.revision)
	}
	if err := e.check(); err != nil {
		return err
	}
	return f.db.putEntry(&e)
}
