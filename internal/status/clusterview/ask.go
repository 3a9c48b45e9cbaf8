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

	"github.com/netsy-io/netsy/internal/base/progress"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/quota"
	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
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
		client, conn, err := Dial(ctx, d, n)
		if err != nil {
			return nil, err
		}
		defer conn.Close() // fails only if already closed
		s, err := client.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
		if peer.CauseOf(err) == peer.NoNameServer { // a probe would only wait for it again
			return nil, err
		}
		if status.Code(err) == codes.DeadlineExceeded && d.Trust() == registry.TrustBucket && d.Source.Identity().Role == identity.RoleAdmin {
			// The node has to look up every admin key in the bucket, so the handshake hangs if that request hangs.
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
			defer cancel()
		} else if status.Code(err) != codes.Unavailable {
			return s, err
		}
		switch d.Probe(ctx, n.PeerAddress(), identity.ExpectNode(d.ClusterID, n.NodeID)) {
		case identity.Stranger, identity.Refused:
			err = rejection(d.Trust(), err)
		}
		return nil, err
	}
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
	Answer     *Answer
	Err        error
}

// Answer is the current state of a node, as reported by the node.
type Answer struct {
	Node         registry.NodeRef
	Health       peerpb.Health
	HealthReason string
	PrimaryState peerpb.PrimaryState
	ServedEpoch  record.Epoch
	Tail         record.Pos // position of the node's last durable record
	Committed    record.Revision
	Started      time.Time  // when the node started, according to its own clock
	Leaving      bool       // the node is shutting down gracefully
	Unflushed    *Unflushed // nil unless the node is the active Primary and its version reports this
	Readiness    Readiness
	Quota        quota.Use // set by the active Primary; zero if there is no quota
	Users        *Users    // nil if users were never configured
	History      registry.HistoryReport
	Clients      *Clients
	Raw          *peerpb.NodeState // the original response, which fitness.Judge needs
	Elections    []*peerpb.SeenElection
	Copy         *peerpb.Copy // nil if the node's version doesn't report it
}

// Readiness is the result of a node's /readyz. It is zero if the node's version doesn't report readiness.
type Readiness struct {
	Code    string // "ok", or the code for why the node isn't ready
	Reason  string
	Warning string // set only if the node is ready

	WarningCode string
}

// Unflushed describes the records that a Primary has accepted but not yet written to the object log.
type Unflushed struct {
	Revisions, Bytes int64
	OldestAge        time.Duration // age of the oldest record, or 0 if there is none
	TimeLeft         time.Duration // time until puts are refused, or 0 unless uploads are overdue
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
			if out[i].Err = err; err == nil {
				out[i].Answer = answerOf(s)
			}
		})
	}
	wg.Wait()
	slices.SortFunc(out, func(a, b Asked) int { return strings.Compare(a.Registered.NodeID, b.Registered.NodeID) })
	return out
}

// Answers returns the answers of the nodes that responded.
func Answers(asked []Asked) (answers []Answer) {
	for _, n := range asked {
		if n.Answer != nil {
			answers = append(answers, *n.Answer)
		}
	}
	return answers
}

func answerOf(s *peerpb.NodeState) *Answer {
	a := &Answer{
		Node:   registry.NodeRef{NodeID: s.NodeId, Incarnation: s.Incarnation},
		Health: s.Health, HealthReason: s.HealthReason, PrimaryState: s.PrimaryState, ServedEpoch: record.Epoch(s.ServedEpoch),
		Tail:      record.Pos{Epoch: record.Epoch(s.GetTail().GetEpoch()), Revision: record.Revision(s.GetTail().GetRevision())},
		Committed: record.Revision(s.CommittedRevision), Started: time.Unix(0, s.StartTimeUnixNano), Leaving: s.Leaving,
		Readiness: Readiness{s.GetReadiness().GetCode(), s.GetReadiness().GetReason(), s.GetReadiness().GetWarning(), s.GetReadiness().GetWarningCode()},
		Quota:     quota.Of(s.Quota),
		History:   registry.HistoryReportOf(s),
		Copy:      s.Copy,
		Clients:   clientsOf(s.Clients), Elections: s.Elections, Raw: s,
	}
	if u := s.Users; u != nil {
		a.Users = &Users{Enabled: u.Enabled, Users: u.Users, Roles: u.Roles, Quotas: []RoleQuota{}}
		for _, q := range u.Quotas {
			a.Users.Quotas = append(a.Users.Quotas, RoleQuota{Role: q.Role, InUse: q.InUse, Bytes: q.Bytes, Writes: q.Writes})
		}
	}
	if u := s.Unflushed; u != nil {
		a.Unflushed = &Unflushed{u.Revisions, u.Bytes, time.Duration(u.OldestAgeNanos), time.Duration(u.TimeLeftNanos)}
	}
	return a
}
