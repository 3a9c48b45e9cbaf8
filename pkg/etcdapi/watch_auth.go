package etcdapi

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/pkg/identity"
)

// watched checks a watch stream against its user's permissions; it is nil for a caller who may read everything.
// etcd checks a watch only when it is made. Here each event is checked, too.
type watched struct {
	users  func(ctx context.Context, current bool) *auth.State
	caller *auth.Caller
	opened time.Time // the token must have been valid then: a stream has no way to bring a newer one

	// Of the one goroutine that calls mayRead.
	authorized *auth.State
	access     auth.Access // by judged
}

func (s *WatchServer) watchedBy(ctx context.Context) *watched {
	caller := auth.CallerOf(ctx)
	if caller == auth.Trusted || s.o.Users == nil {
		return nil
	}
	return &watched{users: s.o.Users, caller: caller, opened: time.Now()}
}

// holder names whose share of the node's watches a watch counts against: its user's, or else its certificate's.
func (w *watched) holder(ctx context.Context) string {
	if w != nil {
		if user := w.users(ctx, false).Access(w.caller, w.opened).User(); user != "" {
			return "user " + user
		}
	}
	if id, ok := identity.FromContext(ctx); ok {
		return id.String()
	}
	return ""
}

// mayCreate returns nil if a watch may be made.
func (w *watched) mayCreate(ctx context.Context, r *pb.WatchCreateRequest) error {
	if w == nil {
		return nil
	}
	key := r.Key
	if len(key) == 0 {
		key = []byte{0} // all keys begin there
	}
	if w.users(ctx, false).Access(w.caller, w.opened).Read(key, r.RangeEnd) == nil {
		return nil
	}
	return w.users(ctx, true).Access(w.caller, w.opened).Read(key, r.RangeEnd) // nobody is refused by a state that is out of date
}

// mayRead returns nil if the user may still read the keys of all events.
func (w *watched) mayRead(ctx context.Context, events []*mvccpb.Event) error {
	if w == nil {
		return nil
	}
	if users := w.users(ctx, false); users != w.authorized {
		w.authorized, w.access = users, users.Access(w.caller, w.opened)
	}
	for _, e := range events {
		if err := w.access.Read(e.Kv.Key, nil); err != nil {
			return err
		}
	}
	return nil
}

// errAuthorizeAgain has clients open the stream again, and each of its watches where it was: then each is judged by itself.
var errAuthorizeAgain = status.Error(codes.Unavailable, "netsy: the user's permissions have changed")
