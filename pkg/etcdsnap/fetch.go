package etcdsnap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/record"
)

// FetchOptions of Fetch. The zero value works.
type FetchOptions struct {
	Dir      string               // for a temporary file of the size of the data; empty is the system's
	Revision record.Revision      // whose state to read; 0 is the present one
	Progress func(keys, of int64) // nil is nobody
}

// ErrWentOn means that the server was written to while it was read.
var ErrWentOn = errors.New("etcdsnap: the server went on")

// Fetch reads all keys of a running server that speaks etcd's API, as they are at one revision, into a File like that of
// an etcd that has just been compacted. Any such server will do: of the API it needs Range, and LeaseTimeToLive where
// leases have ids of their own. Unless the revision was asked for, the error is ErrWentOn if anything but the expiry of
// leases has changed the server's keys by the end, or if the server has no Watch to tell.
func Fetch(ctx context.Context, conn *grpc.ClientConn, o FetchOptions) (_ *File, err error) {
	tmp, err := os.CreateTemp(o.Dir, "netsy-import-")
	if err != nil {
		return nil, fmt.Errorf("etcdsnap: %w", err)
	}
	defer func() { err = errors.Join(err, os.Remove(tmp.Name())) }() // an open file needs no name
	if err := tmp.Close(); err != nil {
		return nil, fmt.Errorf("etcdsnap: %w", err)
	}
	db, err := createDB(tmp.Name())
	if err != nil {
		return nil, err
	}
	f := &fetch{kv: pb.NewKVClient(conn), lease: pb.NewLeaseClient(conn), watch: pb.NewWatchClient(conn), db: db, o: o, revision: o.Revision, held: map[int64][]byte{}}
	if err := errors.Join(f.all(ctx), db.close()); err != nil {
		return nil, err
	}
	file, err := Open(ctx, tmp.Name(), OpenOptions{SkipHash: true})
	if err != nil {
		return nil, err
	}
	file.live = true
	return file, nil
}

// fetch is one reading of a server.
type fetch struct {
	kv       pb.KVClient
	lease    pb.LeaseClient
	watch    pb.WatchClient
	db       *newDB
	o        FetchOptions
	revision record.Revision
	kine     bool // the server is kine, which serves what kube-apiserver needs
	taken    int64
	held     map[int64][]byte // a key of each lease
}

func (f *fetch) all(ctx context.Context) error {
	// kine lists only what is below a prefix that ends in a slash, which the first range is. It has no other keys.
	for _, r := range [][2]string{{"/", "0"}, {"\x00", "/"}, {"0", "\x00"}} {
		if f.kine {
			break
		}
		if err := f.keys(ctx, r[0], r[1]); err != nil {
			return err
		}
	}
	leases, err := f.leases(ctx)
	if err != nil {
		return err
	}
	if f.o.Revision == 0 {
		resp, err := f.kv.Range(ctx, &pb.RangeRequest{Key: []byte("/"), CountOnly: true})
		if err != nil {
			return fmt.Errorf("etcdsnap: reading the server's revision: %w", err)
		}
		if now := record.Revision(resp.Header.Revision); now < f.revision || now > f.revision && !f.onlyExpired(ctx, now, leases) {
			return fmt.Errorf("%w, from revision %d to %d, while it was read", ErrWentOn, f.revision, now)
		}
	}
	return f.db.end(f.revision, leases)
}

// A page has as many keys as make some pageBytes, by the size of those before.
const (
	pageBytes   = 4 << 20
	maxPageKeys = 1000 // of the largest values that etcd takes, less than gRPC's limit of 2 GiB
)

// keys reads a range, page by page.
func (f *fetch) keys(ctx context.Context, from, to string) error {
	for limit := int64(100); ; {
		resp, err := f.kv.Range(ctx, &pb.RangeRequest{Key: []byte(from), RangeEnd: []byte(to), Limit: limit, Revision: int64(f.revision)})
		switch {
		case errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted):
			return fmt.Errorf("etcdsnap: the server has compacted revision %d, which was being read: import again: %w", f.revision, err)
		case err != nil:
			return fmt.Errorf("etcdsnap: reading from key %q on: %w", from, err)
		}
		f.revision = cmp.Or(f.revision, record.Revision(resp.Header.Revision))
		f.kine = f.kine || len(resp.Kvs) > 0 && resp.Kvs[0].Version == 0 // nobody else leaves versions out
		size := 0
		for _, kv := range resp.Kvs {
			size += kv.Size()
			if err := f.take(kv); err != nil {
				return err
			}
		}
		if f.o.Progress != nil {
			f.o.Progress(f.taken, f.taken-int64(len(resp.Kvs))+resp.Count)
		}
		if !resp.More || len(resp.Kvs) == 0 {
			return nil
		}
		from = string(resp.Kvs[len(resp.Kvs)-1].Key) + "\x00"
		limit = min(max(limit*pageBytes/int64(max(size, 1)), 1), 2*limit, maxPageKeys)
	}
}

func (f *fetch) take(kv *mvccpb.KeyValue) error {
	if f.kine { // it doesn't count versions
		kv.Version = 1
		if kv.CreateRevision != kv.ModRevision {
			kv.Version = 2
		}
	}
	if kv.Lease != 0 && f.held[kv.Lease] == nil {
		f.held[kv.Lease] = kv.Key
	}
	// The places of a revision only have to differ: below the compaction they say nothing.
	f.taken++
	e := entry{place: place{revision: record.Revision(kv.ModRevision), sub: f.taken}, kv: *kv}
	if err := e.check(); err != nil {
		return err
	}
	return f.db.putEntry(&e)
}

// leases returns what the leases of the keys have left, in seconds.
func (f *fetch) leases(ctx context.Context) (map[int64]int64, error) {
	left := map[int64]int64{}
	for id, key := range f.held {
		if f.kine { // there the id of a lease is its TTL
			left[id] = id
			continue
		}
		resp, err := f.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
		switch {
		case err != nil:
			return nil, fmt.Errorf("etcdsnap: reading lease %x: %w", id, err)
		case resp.TTL > 0 || resp.GrantedTTL > 0: // the TTL is 0 in a lease's last second, and negative until it is revoked
			left[id] = max(resp.TTL, 1)
		default:
			ended, err := f.ended(ctx, key)
			if err != nil {
				return nil, err
			}
			if ended {
				left[id] = 1
			}
		}
	}
	return left, nil
}

// ended reports whether a lease that the server doesn't know has just ended, and taken its keys with it. Else it is one
// that was lost long ago, and its keys live on.
func (f *fetch) ended(ctx context.Context, key []byte) (bool, error) {
	resp, err := f.kv.Range(ctx, &pb.RangeRequest{Key: key, KeysOnly: true})
	if err != nil {
		return false, fmt.Errorf("etcdsnap: reading key %q: %w", key, err)
	}
	return len(resp.Kvs) == 0 || record.Revision(resp.Kvs[0].ModRevision) > f.revision, nil
}

// eventsTimeout bounds the wait for a revision's events: some servers have revisions without any.
const eventsTimeout = 10 * time.Second

// onlyExpired reports whether all revisions up to now are known to come from leases that ended, and leaves those a last
// second in left. A Kubernetes that has been stopped has such revisions for another hour, as its events expire.
func (f *fetch) onlyExpired(ctx context.Context, now record.Revision, left map[int64]int64) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	all := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: int64(f.revision) + 1}
	if f.kine {
		all.Key, all.RangeEnd = []byte("/"), []byte("0")
	}
	stream, err := f.watch.Watch(ctx)
	if err != nil || stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: all}}) != nil {
		return false
	}
	leases := map[int64]bool{}
	for seen := f.revision; seen < now; {
		late := time.AfterFunc(eventsTimeout, cancel)
		resp, err := stream.Recv()
		late.Stop()
		if err != nil || resp.Canceled {
			return false
		}
		for _, ev := range resp.Events {
			// Not from the event's previous value: kine's has no lease.
			was, err := f.kv.Range(ctx, &pb.RangeRequest{Key: ev.Kv.Key, Revision: int64(f.revision)})
			if err != nil || ev.Type != mvccpb.DELETE || len(was.Kvs) == 0 || was.Kvs[0].Lease == 0 {
				return false
			}
			leases[was.Kvs[0].Lease], seen = true, record.Revision(ev.Kv.ModRevision)
		}
	}
	if f.kine { // its keys expire one by one, and it can't be asked: they expire again after the import
		return true
	}
	for id := range leases {
		resp, err := f.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
		if err != nil || resp.TTL > 0 { // a client deleted the key
			return false
		}
		left[id] = 1
	}
	return true
}
