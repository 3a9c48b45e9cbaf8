package etcdapi

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/watch"
	"github.com/netsy-io/netsy/pkg/record"
)

// TestStreamOutlivesToken: a client sends its token once, when it opens the stream, and adds watches for days.
func TestStreamOutlivesToken(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		users := auth.New()
		apply := func(recs []record.Record, err error) {
			must(t, err)
			users = users.Clone()
			for i := range recs {
				must(t, users.Apply(&recs[i]))
			}
		}
		change := func(r *pb.InternalRaftRequest) { apply(users.Change(r)) }
		change(&pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: auth.Root, HashedPassword: "b2xk"}})
		change(&pb.InternalRaftRequest{AuthUserGrantRole: &pb.AuthUserGrantRoleRequest{User: auth.Root, Role: auth.Root}})
		change(&pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}})
		s := NewWatchServer(WatchOptions{Users: func(context.Context, bool) *auth.State { return users }})
		token := auth.NewToken(auth.Root, time.Now(), auth.TokenTTL)
		apply(users.Login(users.LoginRequest(auth.Root, token).Authenticate, time.Now()))
		ctx := auth.WithCaller(t.Context(), &auth.Caller{Token: token})
		create := &pb.WatchCreateRequest{Key: []byte("k")}

		old := s.watchedBy(ctx)
		time.Sleep(2 * auth.TokenTTL)
		if err := old.mayCreate(ctx, create); err != nil {
			t.Errorf("a stream that was opened in time: %v", err)
		}
		if err := s.watchedBy(ctx).mayCreate(ctx, create); !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
			t.Errorf("a stream that was opened too late: %v", err)
		}
		change(&pb.InternalRaftRequest{AuthUserChangePassword: &pb.AuthUserChangePasswordRequest{Name: auth.Root, HashedPassword: "bmV3"}})
		if err := old.mayCreate(ctx, create); !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
			t.Errorf("after a change of the password: %v", err)
		}
	})
}

// A token can end under a stream whose watches are quiet, as during a long outage. The client must then be made to log
// in again, or each of its new watches would be refused.
func TestNewWatchEndsAStreamThatLostItsToken(t *testing.T) {
	inBubble(t, watch.Options{}, func(b *bubble) {
		n, stream := b.node(), b.hub.NewStream()
		defer stream.Close()
		create := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}
		ctx := n.admitted(b.joe())
		openedBefore := n.watch.watchedBy(ctx)
		time.Sleep(auth.TokenTTL)
		b.joe() // a login deletes the records of expired tokens

		if err := handle(ctx, stream, create, openedBefore); !errors.Is(err, errAuthorizeAgain) {
			b.Fatalf("a stream that was opened with a valid token: got %v, want it to end", err)
		}
		// Ending this stream too would make a client that can't log in reopen it for ever.
		must(b.T, handle(ctx, stream, create, n.watch.watchedBy(ctx)))
		resp, err := stream.Recv(ctx)
		must(b.T, err)
		if !strings.Contains(resp.CancelReason, "invalid auth token") {
			b.Errorf("a stream that was opened with an invalid token: got %v, want a refusal of the watch", resp)
		}
	})
}
