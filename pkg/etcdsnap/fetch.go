package etcdsnap

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/record"
)

// FetchOptions configures Fetch. The zero value is valid.
type FetchOptions struct {
	Dir      string               // directory for a temporary file as large as the data; defaults to the system's
	Revision record.Revision      // the revision to read; 0 means the current one
	Progress func(keys, of int64) // optional
}

// ErrWentOn means that the server was written to while it was read.
var ErrWentOn = errors.New("etcdsnap: the server's data changed")

// ErrUsers means that the server has users or roles, or refuses to list them. Only its snapshot has their passwords.
var ErrUsers = errors.New("etcdsnap: users and roles can't be copied from a running server")

// Fetch copies all keys at one revision from a running etcd-compatible server. The resulting File resembles the
// snapshot of a freshly compacted etcd. The server must support Range, and also LeaseTimeToLive if it assigns real
// lease ids.
//
// Unless o.Revision is set, Fetch returns ErrWentOn if the server's revision changed during the copy, except where
// Watch shows that lease expiry was the only cause. It returns ErrIncomplete if it read fewer keys than the server
// counts, and ErrUsers if the server has users or roles.
func Fetch(ctx context.Context, conn grpc.ClientConnInterface, o FetchOptions) (_ *File, err error) {
	db, tmp, err := createUnlinkedDB(o.Dir)
	if err != nil {
		return nil, err
	}
	f := &fetch{
		kv: pb.NewKVClient(conn), lease: pb.NewLeaseClient(conn), watch: pb.NewWatchClient(conn), auth: pb.NewAuthClient(conn),
		db: db, o: o, revision: o.Revision, taken: map[string]bool{}, held: map[int64][]byte{},
	}
	if err := errors.Join(f.all(ctx), db.close()); err != nil {
		return nil, errors.Join(err, tmp.Close())
	}
	file, err := OpenFile(ctx, tmp, OpenOptions{SkipHash: true})
	if err != nil {
		return nil, err
	}
	file.live = &liveServer{leftOut: f.leftOut}
	return file, nil
}

// fetch holds the state of one call to Fetch.
type fetch struct {
	kv        pb.KVClient
	lease     pb.LeaseClient
	watch     pb.WatchClient
	auth      pb.AuthClient
	db        *newDB
	o         FetchOptions
	revision  record.Revision
	kine      bool             // the server is kine, which implements only the API that kube-apiserver needs
	missorted bool             // the server's range queries miss keys that exist
	taken     map[string]bool  // the keys copied so far
	leftOut   []string         // see File.LeftOut
	held      map[int64][]byte // one key attached to each lease
}

func (f *fetch) all(ctx context.Context) error {
	if err := f.checkNoUsers(ctx); err != nil {
		return err
	}
	if err := f.allKeys(ctx); err != nil {
		return err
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
		if now := record.Revision(resp.Header.Revision); now < f.revision || (now > f.revision && !f.onlyExpired(ctx, now, leases)) {
			return fmt.Errorf("%w, from revision %d to %d, while it was read", ErrWentOn, f.revision, now)
		}
	}
	return f.db.end(f.revision, leases)
}

// leases returns the server's leases with their remaining TTLs.
func (f *fetch) leases(ctx context.Context) (map[int64]etcdLease, error) {
	leases := map[int64]etcdLease{}
	if f.kine { // kine uses the TTL as the lease id
		for id := range f.held {
			leases[id] = etcdLease{id: id, ttl: id}
		}
		return leases, nil
	}
	ids := slices.Collect(maps.Keys(f.held))
	all, err := f.lease.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	if err != nil && status.Code(err) != codes.Unimplemented {
		f.leaveOut("leases without keys are not imported, because the server doesn't list its leases: %s", status.Convert(err).Message())
	}
	for _, l := range all.GetLeases() {
		if f.held[l.ID] == nil {
			ids = append(ids, l.ID)
		}
	}
	for _, id := range ids {
		resp, err := f.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
		switch {
		case err != nil:
			return nil, fmt.Errorf("etcdsnap: reading lease %x: %w", id, err)
		case resp.TTL > 0: // TTL is 0 in a lease's last second, and then negative until the lease is revoked
			leases[id] = etcdLease{id: id, ttl: resp.GrantedTTL, remaining: resp.TTL}
		case resp.GrantedTTL > 0:
			leases[id] = etcdLease{id: id, ttl: resp.GrantedTTL, remaining: 1}
		case f.held[id] != nil:
			ended, err := f.ended(ctx, f.held[id])
			if err != nil {
				return nil, err
			}
			if ended {
				leases[id] = etcdLease{id: id, ttl: 1}
			}
		}
	}
	return leases, nil
}

// checkNoUsers returns ErrUsers unless the server is known to have no users and no roles. A copy without them would
// serve everybody.
func (f *fetch) checkNoUsers(ctx context.Context) error {
	users, err := f.auth.UserList(ctx, &pb.AuthUserListRequest{})
	var roles *pb.AuthRoleListResponse
	if err == nil {
		roles, err = f.auth.RoleList(ctx, &pb.AuthRoleListRequest{})
	}
	switch code := status.Code(err); {
	case code == codes.Unimplemented: // as in kine
		return nil
	case code == codes.PermissionDenied, code == codes.Unauthenticated, errors.Is(err, rpctypes.ErrGRPCUserEmpty):
		return fmt.Errorf("%w, and this one refuses to say whether it has any (%s)", ErrUsers, status.Convert(err).Message())
	case err != nil:
		return fmt.Errorf("etcdsnap: listing the server's users and roles: %w", err)
	case len(users.Users)+len(roles.Roles) > 0:
		return fmt.Errorf("%w, and this one has %s and %s", ErrUsers, text.Plural(len(users.Users), "user"), text.Plural(len(roles.Roles), "role"))
	}
	return nil
}

func (f *fetch) leaveOut(format string, args ...any) {
	f.leftOut = append(f.leftOut, fmt.Sprintf(format, args...))
}

// ended is called when the server doesn't know a key's lease. It reports whether the lease has just expired and deleted
// the key. Otherwise the lease was lost earlier, and its keys are orphans.
func (f *fetch) ended(ctx context.Context, key []byte) (bool, error) {
	resp, err := f.kv.Range(ctx, &pb.RangeRequest{Key: key, KeysOnly: true})
	if err != nil {
		return false, fmt.Errorf("etcdsnap: reading key %q: %w", key, err)
	}
	return len(resp.Kvs) == 0 || record.Revision(resp.Kvs[0].ModRevision) > f.revision, nil
}

// eventsTimeout bounds the wait for a revision's watch events, because some servers have revisions without events.
const eventsTimeout = 10 * time.Second

// onlyExpired reports whether every revision after the copy, up to the given current revision, is known to result from
// lease expiry. It sets the TTL of those leases to one second in the given map. A stopped Kubernetes cluster keeps
// producing such revisions for an hour, as its events expire.
func (f *fetch) onlyExpired(ctx context.Context, now record.Revision, left map[int64]etcdLease) bool {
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
			// Read the key instead of using the event's previous value, which has no lease in kine.
			was, err := f.kv.Range(ctx, &pb.RangeRequest{Key: ev.Kv.Key, Revision: int64(f.revision)})
			if err != nil || ev.Type != mvccpb.Event_DELETE || len(was.Kvs) == 0 || was.Kvs[0].Lease == 0 {
				return false
			}
			leases[was.Kvs[0].Lease], seen = true, record.Revision(ev.Kv.ModRevision)
		}
	}
	if f.kine { // kine expires keys individually and can't report on leases; the keys expire again after the import
		return true
	}
	for id := range leases {
		resp, err := f.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
		if err != nil || resp.TTL > 0 { // a client deleted the key
			return false
		}
		left[id] = etcdLease{id: id, ttl: 1}
	}
	return true
}
