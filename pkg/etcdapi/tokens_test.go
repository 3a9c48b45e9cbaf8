package etcdapi

import (
	"context"
	"errors"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/internal/kv/watch"
)

// joe returns a context with a new token for the user joe.
func (b *bubble) joe() context.Context {
	return b.withToken(b.store.Snapshot().Auth().Token("joe", time.Now()))
}

func (n *bubbleNode) read(ctx context.Context) error {
	_, err := n.KV().Range(n.admitted(ctx), &pb.RangeRequest{Key: []byte("k"), Serializable: true})
	return err
}

// Every kind of use keeps a token valid for hours, even on a node that has never seen it. It expires an hour after its
// last use.
func TestTokenLivesWhileUsed(t *testing.T) {
	const long = 3 * auth.TokenTTL
	for name, use := range map[string]func(*bubbleNode, context.Context){
		"calls": func(n *bubbleNode, ctx context.Context) {
			for range long / (45 * time.Minute) {
				time.Sleep(45 * time.Minute)
				must(n.b.T, n.read(ctx))
			}
		},
		"a stream": func(n *bubbleNode, ctx context.Context) {
			d := n.service("s", "", stream("s", user, true, func(*Server, grpc.ServerStream) error {
				time.Sleep(long)
				return nil
			}))
			must(n.b.T, d.Streams[0].Handler(nil, &admittedStream{ctx: ctx}))
		},
		"a Campaign that waits": func(n *bubbleNode, ctx context.Context) {
			must(n.b.T, <-n.campaign(n.b.trusted(), 1))
			waiting := n.campaign(n.admitted(ctx), 2)
			time.Sleep(long)
			n.b.revoke(1)
			must(n.b.T, <-waiting)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, watch.Options{}, func(b *bubble) {
				unused := b.joe()
				time.Sleep(time.Second)
				used, other := b.joe(), b.node()
				use(b.node(), used)
				must(b.T, other.read(used))
				if err := other.read(unused); !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
					b.Errorf("a token that was never used: %v", err)
				}
				time.Sleep(auth.TokenTTL)
				if err := other.read(used); !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
					b.Errorf("an hour after its last use: %v", err)
				}
			})
		})
	}
}

// Without a Primary, serializable reads continue, and the token is renewed once a Primary is back.
func TestTokenWithoutAPrimary(t *testing.T) {
	inBubble(t, watch.Options{}, func(b *bubble) {
		n, ctx := b.node(), b.joe()
		n.cut.Store(true)
		time.Sleep(auth.TokenTTL / 2)
		began := time.Now()
		for range 100 {
			must(b.T, n.read(ctx))
		}
		if d := time.Since(began); d > renewalTimeout {
			b.Errorf("the reads have waited for %v", d)
		}
		n.cut.Store(false)
		time.Sleep(renewalPause)
		must(b.T, n.read(ctx))
		time.Sleep(auth.TokenTTL - time.Minute)
		must(b.T, n.read(ctx))
	})
}
