package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

var (
	// ErrRefused means that the server or the bucket is not one to follow with these settings.
	ErrRefused = errors.New("can't follow")
	// ErrDone means that a cutover has ended the following.
	ErrDone = errors.New("the bucket has taken over from etcd, so there is nothing to follow: remove the follower")

	errNoRecord  = errors.New("the bucket's cluster.json is not the follower's: put it back, or name an empty prefix")
	errStopped   = errors.New("following has stopped")
	errNotWriter = errors.New("another follower or a cutover writes to the bucket")
	errProxy     = errors.New("an endpoint is etcd's gRPC proxy, which hides the members and changes etcd's answers: " +
		"name the members in --follow-etcd, or a TCP load balancer")
)

// proxyCheckTimeout is how long a member that hangs may delay a follower's start.
const proxyCheckTimeout = 2 * time.Second

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

func stopped(doc registry.Cutover) error {
	return fmt.Errorf("%w, because %s. The bucket keeps what it has: follow into a new prefix", errStopped, doc.Followed.Stopped)
}

// checkOpen returns why no follower may become the writer, or nil.
func checkOpen(doc registry.Cutover) error {
	switch {
	case doc.State == registry.CutoverDone:
		return ErrDone
	case doc.Followed.IsZero():
		return errNoRecord
	case doc.Followed.Stopped != "":
		return stopped(doc)
	case doc.State == registry.CutoverPending:
		return errNotWriter
	}
	return nil
}

// checkWriter returns nil if cluster.json allows the follower with this id to write. A follower checks that before each upload.
func checkWriter(doc registry.Cutover, id string) error {
	if err := checkOpen(doc); err != nil {
		return err
	}
	if doc.Followed.Writer != id {
		return errNotWriter
	}
	return nil
}

// Admit checks that an etcd may be followed into a bucket, and writes nothing. For an empty bucket,
// it returns the zero Cutover.
func Admit(ctx context.Context, etcd *remote.Client, store objectstore.Store, secrecy newbucket.Secrecy) (registry.Cutover, error) {
	// List the bucket before reading cluster.json. A follower writes that document before any other object. In the other order, the
	// objects of a follower that has just begun would look like foreign data.
	state := bucket.Inspect(ctx, store)
	keys, _ := state.Keys(3)
	hasNodes := state.Has(registry.NodesPrefix)
	found, lost, err := etcdfollower.ReadDocument(ctx, store)
	doc := found.Cutover
	wasEmptied := lost && len(keys) == 0
	isNew := doc.Followed.IsZero() || wasEmptied
	switch {
	case state.Err() != nil, err != nil:
		return doc, cmp.Or(state.Err(), err)
	case isNew && len(keys) > 0:
		return doc, refuse("%s is not empty (%s): name a bucket or prefix of its own", store, strings.Join(keys, ", "))
	case isNew && hasNodes:
		return doc, refuse("a node has started in %s: name a bucket or prefix of its own", store)
	case isNew && secrecy.NeedsKey():
		return doc, refuse("%v", secrecy.Check(store))
	case isNew:
		return registry.Cutover{}, checkServer(ctx, etcd)
	case doc.State == registry.CutoverDone:
		return doc, ErrDone
	}
	if err := CheckKey(doc, secrecy.HasKey); err != nil {
		return doc, refuse("%v", err)
	}
	etcd.Expect(doc.EtcdID)
	if allForeign(ctx, etcd) {
		return doc, refuse("%v than the bucket's data, whose id is %x: name that etcd; a restored one needs a new prefix",
			remote.ErrOtherCluster, doc.EtcdID)
	}
	return doc, checkServer(ctx, etcd)
}

// allForeign reports whether each endpoint answers for another cluster.
func allForeign(ctx context.Context, etcd *remote.Client) bool {
	for _, e := range etcd.Endpoints() {
		if _, err := remote.Revision(ctx, e); !errors.Is(err, remote.ErrOtherCluster) {
			return false
		}
	}
	return true
}

// CheckKey refuses a master key for a plain followed bucket, and requires one for an encrypted bucket. Only a cluster's nodes can
// switch a bucket to encryption.
func CheckKey(doc registry.Cutover, hasKey bool) error {
	switch {
	case doc.Followed.Encrypted && !hasKey:
		return errors.New("the bucket is encrypted: give its master key in --encryption-key")
	case !doc.Followed.Encrypted && hasKey:
		return errors.New("the bucket is not encrypted: leave out --encryption-key, or follow into a new prefix with it")
	}
	return nil
}

func checkServer(ctx context.Context, etcd *remote.Client) error {
	_, usersErr := pb.NewAuthClient(etcd).UserList(ctx, &pb.AuthUserListRequest{})
	if errors.Is(usersErr, rpctypes.ErrGRPCPermissionDenied) || errors.Is(usersErr, rpctypes.ErrGRPCUserEmpty) {
		return refuse("only a user with the role root can take a snapshot of etcd: name one in --user")
	}
	server := pb.NewMaintenanceClient(etcd)
	resp, err := server.Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return fmt.Errorf("asking for etcd's status: %w", err)
	}
	const next = "it takes etcd 3.5 or later; netsyctl import etcd --from copies other servers once"
	var minor int
	_, err = fmt.Sscanf(resp.Version, "3.%d", &minor)
	switch {
	case resp.RaftIndex == 0:
		return refuse("the server has no Raft log, so it is kine or another substitute for etcd: %s", next)
	case err != nil || minor < 5:
		return refuse("the server has version %q: %s", resp.Version, next)
	case isNetsy(ctx, server, resp):
		return refuse("the server is Netsy, whose own revisions no watch shows: copy its bucket with --backup-bucket")
	case hasProxy(ctx, etcd):
		return refuse("%v", errProxy)
	}
	return usersErr
}

// hasProxy reports whether one of the endpoints that answer promptly is etcd's gRPC proxy.
func hasProxy(ctx context.Context, etcd *remote.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, proxyCheckTimeout)
	defer cancel()
	var (
		requests sync.WaitGroup
		found    atomic.Bool
	)
	for _, e := range etcd.Endpoints() {
		requests.Go(func() {
			list, err := pb.NewClusterClient(e).MemberList(ctx, &pb.MemberListRequest{})
			if err == nil && isProxy(list) {
				found.Store(true)
			}
		})
	}
	requests.Wait()
	return found.Load()
}

// isProxy recognizes etcd's gRPC proxy, which lists itself instead of the members, without a peer URL.
func isProxy(list *pb.MemberListResponse) bool {
	return slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return len(m.PeerURLs) == 0 })
}

// isNetsy reports whether the server is Netsy, which reports its revision as its Raft index. In etcd the two numbers can be equal by
// chance, so isNetsy confirms the match with a request that only etcd implements.
func isNetsy(ctx context.Context, server pb.MaintenanceClient, s *pb.StatusResponse) bool {
	if int64(s.RaftAppliedIndex) != s.GetHeader().GetRevision() {
		return false
	}
	_, err := server.Downgrade(ctx, &pb.DowngradeRequest{Action: pb.DowngradeRequest_VALIDATE})
	return status.Code(err) == codes.Unimplemented
}

// Claim is like Admit, and marks an empty bucket as followed, so that no cluster can begin in it.
func Claim(ctx context.Context, etcd *remote.Client, store objectstore.Store, secrecy newbucket.Secrecy) error {
	doc, err := Admit(ctx, etcd, store, secrecy)
	if err != nil || doc.Follows() {
		return err
	}
	etcd.Expect(etcd.ClusterID())
	return registry.SwapCutover(ctx, store, doc, registry.Cutover{
		State:    registry.CutoverFollowing,
		EtcdID:   etcd.ClusterID(),
		Followed: registry.Followed{Since: time.Now().UTC(), Encrypted: secrecy.HasKey},
	})
}

// IsFinal reports whether repeating Claim is pointless, because the operator must change the settings or remove the follower.
func IsFinal(err error) bool {
	return errors.Is(err, ErrRefused) || errors.Is(err, ErrDone)
}
