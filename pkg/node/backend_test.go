package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

// A node that knows no members waits for the elector, and returns an error rather than an empty list.
func TestMembersAreNeverEmpty(t *testing.T) {
	for name, elector := range map[string]MembersFunc{
		"no elector":               nil,
		"an elector that is gone":  func(context.Context) ([]*pb.Member, error) { return nil, errors.New("gone") },
		"an elector without nodes": func(context.Context) ([]*pb.Member, error) { return nil, nil },
	} {
		testutil.Bubble(t, func(t *testing.T) {
			n := &Node{o: Options{Network: Network{Members: elector}}, log: hclog.NewNullLogger(), state: newState()}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if got, err := (backend{n}).Members(ctx); !errors.Is(err, primary.ErrNotPrimary) {
				t.Errorf("%s: %v, %v", name, got, err)
			}
			time.AfterFunc(time.Second, func() {
				n.state.update(func(s *state) { s.cluster = &pb.ClusterState{Members: []*pb.Member{{NodeId: "n1"}}} })
			})
			if got, err := (backend{n}).Members(t.Context()); err != nil || len(got) != 1 {
				t.Errorf("%s, once the members are pushed: %v, %v", name, got, err)
			}
		})
	}
}
