package clusterview

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/base/progress"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// AskTimeout bounds the state request to one node. A healthy node responds much sooner.
const AskTimeout = 5 * time.Second

// probeTimeout bounds the handshake that checks, after AskTimeout, whether the node runs at all.
const probeTimeout = time.Second

// Ask asks one registered node for its state.
type Ask func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error)

// ErrCertificateRejected is wrapped in the error for a node that is running, but whose TLS handshake fails because one
// side rejects the other's certificate.
var ErrCertificateRejected = errors.New("it runs, but its certificate and the one used here don't accept each other (another CA, or one has expired)")

// cutFromBucketError is the form of ErrCertificateRejected for a cluster without a CA.
type cutFromBucketError struct{}

func (cutFromBucketError) Error() string { return cutFromBucket }
func (cutFromBucketError) Unwrap() error { return ErrCertificateRejected }

// AskBy returns an Ask that connects with d, which must have an admin certificate.
func AskBy(d peer.Dialer) Ask {
	return func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error) {
		s, err := askOnce(ctx, d, n)
		if peer.CauseOf(err) == peer.NoNameServer { // a probe would only wait for it again
			return nil, err
		}
		if status.Code(err) == codes.DeadlineExceeded && d.IsLookedUp() {
			// The node may be waiting for the bucket, and not be silent itself.
			var cancel context.CancelFunc
			ctx, cancel = progress.WithTimeout(context.WithoutCancel(ctx), probeTimeout, nil)
			defer cancel()
		} else if status.Code(err) != codes.Unavailable {
			return s, err
		}
		switch d.Probe(ctx, n.PeerAddress(), identity.ExpectNode(d.ClusterID, n.NodeID)) {
		case identity.Trusted: // one side has found the other's certificate too late for the first handshake
			return askOnce(ctx, d, n)
		case identity.Stranger, identity.Refused:
			err = rejection(d.Trust(), err)
		}
		return nil, err
	}
}

// askOnce asks over a connection of its own. If that stayed open, gRPC would keep reconnecting to a frozen node, and
// each attempt would count as progress and extend the caller's timeout.
func askOnce(ctx context.Context, d peer.Dialer, n registry.Node) (*peerpb.NodeState, error) {
	client, conn, err := Dial(ctx, d, n)
	if err != nil {
		return nil, err
	}
	defer conn.Close() // fails only if already closed
	return client.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
}

// rejection explains the error of a call to a running node whose handshake fails.
func rejection(trust registry.Trust, err error) error {
	kind, cause := ErrCertificateRejected, peer.CauseOf(err)
	switch {
	case trust == registry.TrustBucket && !errors.Is(err, identity.ErrNotListed):
		kind, cause = cutFromBucketError{}, peer.CutFromBucket // the node rejected our certificate
	case !cause.IsExpiry():
		cause = peer.Incompatible
	}
	return peer.WithCause(cause, fmt.Errorf("%w: %s", kind, status.Convert(err).Message()))
}

// Dialer connects to nodes' peer ports, as peer.Dialer does.
type Dialer interface {
	Dial(ctx context.Context, node registry.NodeRef, address string) (peerpb.PeerClient, io.Closer, error)
}

// Dial connects to a registered node. The caller closes the Closer.
func Dial(ctx context.Context, d Dialer, n registry.Node) (peerpb.PeerClient, io.Closer, error) {
	return d.Dial(ctx, n.Ref(), n.PeerAddress())
}

// Asked is a registered node with its response, or the error that the request returned.
type Asked struct {
	Registered registry.Node
	Answer     *peerpb.NodeState
	Err        error
}

// AskAll queries all nodes concurrently and returns the results sorted by node id. A silent node takes AskTimeout.
func AskAll(ctx context.Context, nodes []registry.Node, ask Ask) []Asked {
	out := make([]Asked, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			ctx, cancel := progress.WithTimeout(ctx, AskTimeout, nil)
			defer cancel()
			out[i] = Asked{Registered: n}
			s, err := ask(ctx, n)
			if err == nil && (s.GetNodeId() != n.NodeID || s.GetIncarnation() == "") {
				err = peer.WithCause(peer.OtherNode, fmt.Errorf("%q answers at its address", s.GetNodeId()))
			}
			out[i].Err = err
			if err == nil {
				out[i].Answer = s
			}
		})
	}
	wg.Wait()
	slices.SortFunc(out, func(a, b Asked) int { return strings.Compare(a.Registered.NodeID, b.Registered.NodeID) })
	return out
}

// Answers returns the answers of the nodes that responded.
func Answers(asked []Asked) (answers []*peerpb.NodeState) {
	for _, n := range asked {
		if n.Answer != nil {
			answers = append(answers, n.Answer)
		}
	}
	return answers
}
