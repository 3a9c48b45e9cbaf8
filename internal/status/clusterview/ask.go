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

	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/kv/quota"
	"github.com/netsy-io/netsy/internal/peer"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// AskTimeout bounds the question to one node: far above what one that works needs.
const AskTimeout = 5 * time.Second

// probeTimeout bounds the handshake that checks, after AskTimeout, whether the node runs at all.
const probeTimeout = time.Second

// Ask asks one registered node for its state.
type Ask func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error)

// ErrLives is in the error of a node that runs, but with which no connection can be made because of certificates.
var ErrLives = errors.New("it runs, but its certificate and the one used here don't accept each other (another CA, or one has expired)")

// CutFromBucket begins the error of a node without a CA that runs, and refuses a certificate that is in the bucket.
const CutFromBucket = "it runs, but doesn't find this process's certificate in the bucket"

// cutFromBucketError is ErrLives in a cluster without a CA.
type cutFromBucketError struct{}

func (cutFromBucketError) Error() string { return CutFromBucket }
func (cutFromBucketError) Unwrap() error { return ErrLives }

// AskBy makes an Ask that connects with d, whose certificate must be of an admin.
func AskBy(d peer.Dialer) Ask {
	return func(ctx context.Context, n registry.Node) (*peerpb.NodeState, error) {
		client, conn, err := Dial(ctx, d, n)
		if err != nil {
			return nil, err
		}
		defer conn.Close() // it says only that it was closed already
		s, err := client.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
		if status.Code(err) == codes.DeadlineExceeded && d.Trust() == registry.TrustBucket && d.Source.Identity().Role == identity.RoleAdmin {
			// An admin's key is always new to the node, so the handshake hangs if the node's bucket does.
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
			defer cancel()
		} else if status.Code(err) != codes.Unavailable {
			return s, err
		}
		switch d.Probe(ctx, n.PeerAddress(), identity.ExpectNode(d.ClusterID, n.NodeID)) {
		case identity.Stranger, identity.Refused:
			cause, said := ErrLives, status.Convert(err).Message()
			if d.Trust() == registry.TrustBucket && !strings.Contains(said, identity.ErrNotListed.Error()) { // it is not our refusal
				cause = cutFromBucketError{}
			}
			err = fmt.Errorf("%w: %s", cause, said)
		}
		return nil, err
	}
}

// Dialer connects to nodes' peer ports, as peer.Dialer does.
type Dialer interface {
	Dial(ctx context.Context, node registry.NodeRef, address string) (peerpb.PeerClient, io.Closer, error)
}

// Dial connects to a registered node. The caller closes the Closer.
func Dial(ctx context.Context, d Dialer, n registry.Node) (peerpb.PeerClient, io.Closer, error) {
	return d.Dial(ctx, n.Ref(), n.PeerAddress())
}

// Asked is a registered node, with its answer or why there is none.
type Asked struct {
	Registered registry.Node
	Answer     *Answer
	Err        error
}

// Answer is what a node said of itself just now.
type Answer struct {
	Node         registry.NodeRef
	Health       peerpb.Health
	HealthReason string
	PrimaryState peerpb.PrimaryState
	ServedEpoch  record.Epoch
	Tail         record.Pos // its last durable record
	Committed    record.Revision
	Started      time.Time  // by the node's clock
	Leaving      bool       // it is stopping on purpose
	Unflushed    *Unflushed // of the active Primary; nil of any other, and of one too old to say
	Readiness    Readiness
	Quota        quota.Use // of the active Primary; the zero value: there is none
	Users        *Users    // nil: there were never any
	History      registry.HistoryReport
	Clients      *Clients
	Raw          *peerpb.NodeState // for fitness.Judge
	Elections    []*peerpb.SeenElection
	Copy         *peerpb.Copy // nil: the node is too old to tell
}

// Readiness is what a node's /readyz says; the zero value: it is too old to tell.
type Readiness struct {
	Code    string // ok, or why it isn't ready
	Reason  string
	Warning string // of one that is ready

	WarningCode string
}

// Unflushed is what a Primary has taken that is not in the object log.
type Unflushed struct {
	Revisions, Bytes int64
	OldestAge        time.Duration // how long ago it took the oldest; 0: there is none
	TimeLeft         time.Duration // until puts are refused; 0: uploads are not overdue
}

// AskAll asks all nodes at once and returns them by id, each with its answer or why there
// is none; within about AskTimeout.
func AskAll(ctx context.Context, nodes []registry.Node, ask Ask) []Asked {
	out := make([]Asked, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, AskTimeout)
			defer cancel()
			out[i] = Asked{Registered: n}
			s, err := ask(ctx, n)
			if err == nil && (s.GetNodeId() != n.NodeID || s.GetIncarnation() == "") {
				err = fmt.Errorf("%q answers at its address", s.GetNodeId())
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

// Answers returns the answers of the nodes that gave one.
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
