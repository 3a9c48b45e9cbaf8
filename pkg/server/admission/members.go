package admission

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/protocol"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Prober probes a process, and distinguishes between a process that has a different CA and a process that is down.
type Prober interface {
	Probe(ctx context.Context, address string, want identity.Expect) identity.Presence
}

// CAError reports that a live member of the bucket's cluster doesn't share this process's CA.
type CAError struct{ Member, Address string }

func (e *CAError) Error() string {
	return fmt.Sprintf("the bucket belongs to a running cluster with another CA: %s answers at %s. "+
		"For a second cluster, name another bucket or storage.key_prefix (in a copy of a bucket, remove nodes/ and leader/); "+
		"to join this one, use a certificate of its CA; to replace a lost CA, stop all of its processes first", e.Member, e.Address)
}

// probeTimeout bounds the wait for a host that is down. A live process completes a handshake in milliseconds.
const probeTimeout = 2 * time.Second

// checkCA returns a *CAError if a live member has a different CA and no live member shares this process's CA. The
// second condition keeps one intruder from blocking restarts of the cluster's own processes. If no member is running,
// any CA is accepted, so that a lost CA can be replaced.
func checkCA(ctx context.Context, members []member, prober Prober) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	probed := probeAll(ctx, prober, members)
	var found *CAError
	trusted := false
	for range members {
		switch m := <-probed; m.presence {
		case identity.Trusted:
			trusted = true
			cancel()
		case identity.Stranger:
			if found == nil || m.name() < found.Member { // so that --check and each start name the same one
				found = &CAError{Member: m.name(), Address: m.address}
			}
		}
	}
	if trusted || found == nil {
		return nil
	}
	return found
}

// ErrOldNode means that a node or an elector is running whose release can't be in one cluster with this one. It would
// ignore or misread what newer nodes record.
var ErrOldNode = errors.New("a process of a release before 0.11.0 is running")

// checkVersions returns ErrOldNode while another node, or the leading elector, is too old and answers. A stopped node's
// registration blocks nothing, or a cluster that was stopped as a whole could never be upgraded.
//
// It makes an exception if a recent node answers too. The cluster has then been upgraded, and one
// forgotten machine must not keep all others from restarting.
func checkVersions(ctx context.Context, members []member, p Process) error {
	// A lock that was just handed over states no protocol, so only an old node's registration makes an elector suspect.
	if !slices.ContainsFunc(members, func(m member) bool { return m.role == roleNode && m.protocol.TooOld() }) {
		return nil
	}
	var old, recent []member
	for _, m := range members {
		switch isNode := m.role == roleNode; {
		case isNode && m.id == p.Node.NodeID:
		case m.protocol.TooOld():
			old = append(old, m)
		case isNode:
			recent = append(recent, m)
		}
	}
	m := firstLive(ctx, p.Prober, probeTimeout, old)
	if m == nil || firstLive(ctx, p.Prober, probeTimeout, recent) != nil {
		return nil
	}
	return fmt.Errorf("%w: %s answers at %s. Upgrade all nodes and electors to 0.11.0 first, or stop all of the older ones",
		ErrOldNode, m.name(), m.address)
}

// FindLive returns the name and address of a member that answers, whatever its certificate, or empty strings if none
// does.
func FindLive(ctx context.Context, store objectstore.Store, clusterID string, prober Prober) (name, address string, err error) {
	members, err := listMembers(ctx, store, clusterID)
	if err != nil {
		return "", "", fmt.Errorf("listing the cluster's processes: %w", err)
	}
	if m := firstLive(ctx, prober, probeTimeout, members); m != nil {
		return m.name(), m.address, nil
	}
	return "", "", nil
}

// firstLive returns the first member to answer, whatever its certificate, or nil if none does.
func firstLive(ctx context.Context, prober Prober, timeout time.Duration, members []member) (live *member) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	probed := probeAll(ctx, prober, members)
	for range members {
		if m := <-probed; live == nil && m.presence != identity.Absent {
			live = &m
			cancel()
		}
	}
	return live
}

// probeAll probes the members in parallel. The channel delivers one result per member.
func probeAll(ctx context.Context, prober Prober, members []member) <-chan member {
	probed := make(chan member, len(members))
	for _, m := range members {
		go func() {
			m.presence = prober.Probe(ctx, m.address, m.want)
			probed <- m
		}()
	}
	return probed
}

type member struct {
	role, id, address string
	want              identity.Expect
	protocol          protocol.Version
	presence          identity.Presence
}

const roleNode = "node"

func (m member) name() string { return m.role + " " + m.id }

func nodeMember(n registry.Node) member {
	return member{role: roleNode, id: n.NodeID, address: n.PeerAddress(), want: identity.ExpectNode(n.ClusterID, n.NodeID), protocol: n.Protocol}
}

func electorMember(h leaderlock.Status, clusterID string) member {
	return member{role: "the elector", id: h.LeaderID, address: h.Address, want: identity.ExpectElector(clusterID), protocol: h.Protocol}
}

// listMembers returns the registered nodes and the holder of the electors' lock. It skips damaged documents, which are
// reported by the code that depends on them.
func listMembers(ctx context.Context, store objectstore.Store, clusterID string) (members []member, err error) {
	var (
		holder  leaderlock.Status
		lockErr error
		reading sync.WaitGroup
	)
	reading.Go(func() { holder, lockErr = leaderlock.ReadStatus(ctx, store, bucket.ElectorLockKey, clusterID) })
	nodes, _, err := registry.New(store, clusterID).NewNodeList().Refresh(ctx)
	if reading.Wait(); err != nil {
		return nil, err
	}
	if errors.Is(lockErr, objectstore.ErrUnavailable) {
		return nil, lockErr
	}
	for _, n := range nodes {
		members = append(members, nodeMember(n))
	}
	if holder.LeaderID != "" && holder.Address != "" {
		members = append(members, electorMember(holder, clusterID))
	}
	return members, nil
}
