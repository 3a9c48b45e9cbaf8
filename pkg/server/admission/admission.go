// Package admission decides whether a server may start in a bucket, before the server writes anything there. A process
// with the wrong bucket, data directory or master key therefore harms no cluster. See DESIGN.md for the rules.
package admission

import (
	"context"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
)

// Process describes a server that is about to start.
type Process struct {
	Role      presence.Role
	ClusterID string
	HasKey    bool // the process has a master key
	MayBegin  bool // the result of Initial.MayBegin

	// Nodes and electors only.
	Trust   registry.Trust
	Prober  Prober
	Initial Initial
	StoodBy bool // the process stands by for a cutover into this bucket, or has done so

	// Nodes only.
	DataDir    string
	Node       registry.Node // the id, addresses and membership that the node will register
	OpensPorts bool          // the node opens its ports only after admission, so it can probe its own address

	GuessedAddress bool // the node's addresses follow its machine
	DirIsOpen      bool // the node has its data directory open while it stands by, so that counts as empty
}

// Decision describes how an admitted process must proceed.
type Decision struct {
	// WithoutKey is set for an elector or a compactor that has a master key while its cluster is unencrypted. It could be
	// a stray process, so it must not use the key until a node or an operator has created a keyring.
	WithoutKey bool

	// Previous is the registration that an earlier process left under the node's id, or nil.
	Previous *registry.Node

	// Cutover is the cutover from etcd with which the bucket's cluster begins or has begun, or zero.
	Cutover registry.Cutover

	// Replaced is the cluster whose data is in the data directory, if a restore has replaced that cluster by this
	// bucket's. The node was admitted as if the directory were empty, so it must set the data aside.
	Replaced *bucket.Predecessor

	// Founds is set for a node or an elector that starts a new cluster, so that refusing it interrupts no service. That
	// excludes a cutover, which has already fenced etcd, and a node from which a lost bucket may have to be rebuilt.
	Founds bool
}

// RefusedError is a refusal that restarting the process can't fix. Its message names the cause and the next step.
type RefusedError struct{ error }

func (e *RefusedError) Unwrap() error { return e.error }

func refuse(format string, args ...any) error { return &RefusedError{fmt.Errorf(format, args...)} }

// ErrMovePending means that the bucket is the target of a move that has not finished.
var ErrMovePending = errors.New("the cluster has not moved here yet")

// ErrCutoverPending means that the bucket is the target of a cutover from etcd that has not handed
// over. That includes an aborted one, because it can be repeated.
var ErrCutoverPending = errors.New("waiting for netsyctl import etcd --cutover")

// Decide returns an error unless p may start in the surveyed bucket. It writes nothing and never waits for a change.
// After ErrNoCluster, ErrMovePending, ErrRestorePending, ErrCutoverPending, ErrPeersElsewhere, ErrOldNode or an outage
// of the bucket, call it again later with a new survey.
func Decide(ctx context.Context, s *bucket.State, p Process) (Decision, error) {
	if err := checkBucket(s, p); err != nil {
		return Decision{}, err
	}
	replaced, err := checkRestore(ctx, s, p)
	if err != nil {
		return Decision{}, err
	}
	if replaced != nil {
		p.DataDir = ""
	}
	d, err := checkProcess(ctx, s, p)
	d.Replaced = replaced
	return d, err
}

// checkProcess is the part of Decide that a process can rehearse before a cutover has handed over.
func checkProcess(ctx context.Context, s *bucket.State, p Process) (d Decision, err error) {
	d.Cutover = s.Document().Cutover
	if err := checkInitial(ctx, s, p); err != nil {
		return d, err
	}
	if d.WithoutKey, err = checkDiskAndKey(ctx, s, p); err != nil {
		return d, err
	}
	if lacksCluster(ctx, s, p) { // after the disk's check: a node that finds etcd's files must advise an import, not init
		return d, fmt.Errorf("%w in %s", ErrNoCluster, s.Store())
	}
	if p.Role == presence.Compactor {
		return d, nil
	}
	d.Founds = founds(ctx, s, p)
	members, err := listMembers(ctx, s.Store(), p.ClusterID)
	if err != nil {
		return d, fmt.Errorf("listing the cluster's processes: %w", err)
	}
	if p.Trust == registry.TrustCA {
		if err := checkCA(ctx, members, p.Prober); err != nil {
			return d, err
		}
	}
	if err := checkVersions(ctx, members, p); err != nil {
		return d, err
	}
	if p.Role != presence.Node {
		return d, nil
	}
	if d.Previous, err = CheckID(ctx, s.Store(), p); err != nil {
		return d, err
	}
	if err := checkRemoved(ctx, s, p); err != nil {
		return d, err
	}
	return d, checkAddress(ctx, members, p)
}

// checkBucket checks that a cluster can run in the bucket, and that cluster.json matches the process's settings.
func checkBucket(s *bucket.State, p Process) error {
	kind, head := s.Kind(), s.Head()
	_, clusterErr := s.Cluster()
	switch {
	case s.Err() != nil:
		return s.Err()
	case kind == bucket.Retired:
		return &RefusedError{clusterErr}
	case kind == bucket.Copy:
		return refuse("%s holds a copy of another bucket, and no cluster can run in it: to replace a lost cluster use "+
			"netsyctl restore, and to move a running one netsyctl cluster move", s.Store())
	case kind == bucket.MoveTarget:
		return ErrMovePending
	case s.Document().Cutover.State == registry.CutoverRevoked:
		return refuse("%s: %w: cut over into a new prefix", s.Store(), registry.ErrRevoked)
	case kind == bucket.CutoverTarget:
		return fmt.Errorf("%w: %v", ErrCutoverPending, clusterErr)
	case head == nil:
		return nil
	case head.ClusterID != p.ClusterID:
		return &registry.ClusterMismatchError{Key: registry.ClusterKey, Want: p.ClusterID, Found: head.ClusterID}
	case p.Role == presence.Compactor:
		return nil
	case p.Role == presence.Node && clusterErr != nil: // the other roles report a damaged document while they run
		return clusterErr
	}
	return registry.CheckTrust(head.Trust, p.Trust)
}
