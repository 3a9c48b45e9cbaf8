package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// CutoverState is the progress of a cutover from etcd.
type CutoverState string

const (
	CutoverFollowing CutoverState = "following" // a follower copies etcd, and there has been no attempt
	CutoverPending   CutoverState = "pending"   // etcd may be fenced
	CutoverAborted   CutoverState = "aborted"   // etcd may accept writes again
	CutoverDone      CutoverState = "done"      // a cluster may begin, and etcd must stay fenced
	CutoverRevoked   CutoverState = "revoked"   // aborted after it was done; final, and damaged to earlier releases
)

// ErrRevoked means that a bucket is in the state CutoverRevoked.
var ErrRevoked = errors.New("a cutover into this bucket was aborted after its hand-over")

// Cutover is one attempt to take over from an etcd. Until a cluster begins, it is the only content
// of cluster.json, where it excludes every elector's attempt to create that document. Earlier
// releases take it for a damaged one. The cluster then keeps it as a field.
type Cutover struct {
	State   CutoverState    `json:"state"`
	Fence   uint64          `json:"fence,string"` // the id of etcd's alarm, and of this attempt
	EtcdID  uint64          `json:"etcd_cluster_id,string"`
	Members []Member        `json:"etcd_members"`
	Origin  record.Revision `json:"origin,omitempty"` // the copy's last revision, once it is done

	// Learners are apart from the Members, because a return to etcd recreates those, and etcdutl can't create learners.
	Learners []Member `json:"etcd_learners,omitempty"`

	Followed Followed `json:"followed,omitzero"`

	version objectstore.Version
	writeID string
}

// storedCutover is the JSON of a cluster.json that holds only a Cutover.
type storedCutover struct {
	Cutover Cutover `json:"cutover"`
	WriteID string  `json:"write_id"`
}

// allows is the safety rule of a cutover: an attempt ends once, as done or as aborted, and only an
// aborted attempt has a successor. A done one can be revoked until a cluster replaces it. Between
// attempts, followers may change their part. The zero Cutover stands for a bucket without cluster.json.
func (c Cutover) allows(next Cutover) bool {
	begins := next.State == CutoverPending && next.Fence != c.Fence
	switch c.State {
	case "":
		return begins || next.State == CutoverFollowing
	case CutoverFollowing, CutoverAborted:
		return begins || (c.Follows() && next.State == c.State && next.Fence == c.Fence)
	case CutoverPending:
		return (next.State == CutoverDone || next.State == CutoverAborted) && next.Fence == c.Fence
	case CutoverDone:
		hasNoCluster := c.version != ""
		return hasNoCluster && next.State == CutoverRevoked && next.Fence == c.Fence
	}
	return false
}

// Aborted returns the record with which an abort replaces a pending or done attempt.
func (c Cutover) Aborted() Cutover {
	if c.State != CutoverDone {
		c.State = CutoverAborted
		return c
	}
	c.State = CutoverRevoked
	if !c.Followed.IsZero() {
		c.Followed.Stopped = ErrRevoked.Error()
	}
	return c
}

// CutoverError is the result of asking for a cluster if cluster.json holds only a Cutover. It
// matches ErrNotFound. A caller that expects any kind of bucket uses Read.
type CutoverError struct{ Cutover Cutover }

func (e *CutoverError) Error() string {
	if e.Cutover.State == CutoverFollowing {
		return "the bucket follows an etcd, and holds no cluster"
	}
	return fmt.Sprintf("no cluster has begun, and the cutover from etcd is %s", e.Cutover.State)
}

func (e *CutoverError) Unwrap() error { return ErrNotFound }

// parseClusterObject parses cluster.json, and fails with a *CutoverError if it holds no cluster.
func parseClusterObject(b []byte, v objectstore.Version) (object, error) {
	o, err := parseObject(ClusterKey, b)
	if err != nil || o.has("cluster_id") || o.has("epoch") || !o.has("cutover") {
		return o, err
	}
	var s storedCutover
	if err := o.decode(&s, "/write_id"); err != nil {
		return object{}, err
	}
	c := s.Cutover
	c.version, c.writeID = v, s.WriteID
	known := []CutoverState{CutoverFollowing, CutoverPending, CutoverAborted, CutoverDone, CutoverRevoked}
	if !slices.Contains(known, c.State) {
		return object{}, o.damaged("/cutover", fmt.Errorf("unknown state %q", c.State))
	}
	return object{}, &CutoverError{c}
}

// ReadCutover returns the bucket's latest cutover, or the zero Cutover if it has had none.
func ReadCutover(ctx context.Context, store objectstore.Store) (c Cutover, err error) {
	b, info, err := objectstore.ReadAll(ctx, store, ClusterKey, maxDocument)
	if errors.Is(err, objectstore.ErrNotFound) {
		return c, nil
	} else if err != nil {
		return c, readError(ClusterKey, err)
	}
	o, err := parseClusterObject(b, info.Version)
	if e, ok := errors.AsType[*CutoverError](err); ok {
		return e.Cutover, nil
	} else if err != nil {
		return c, err
	}
	var s struct {
		Cutover Cutover `json:"cutover"`
	}
	err = o.decode(&s)
	return s.Cutover, err
}

// SwapCutover replaces from, a result of ReadCutover. It fails like SwapCluster.
func SwapCutover(ctx context.Context, store objectstore.Store, from, to Cutover) error {
	if !from.allows(to) {
		return fmt.Errorf("registry: a cutover that is %q can't become %q", from.State, to.State)
	}
	cond := objectstore.IfAbsent()
	if from.State != "" {
		cond = objectstore.IfMatch(from.version)
	}
	return putCutover(ctx, store, to, cond)
}

func putCutover(ctx context.Context, store objectstore.Store, to Cutover, cond objectstore.Condition) error {
	writeID := newWriteID()
	r := New(store, "")
	_, err := r.cas(ctx, ClusterKey, encodeObject(storedCutover{to, writeID}), writeID, cond, func(ctx context.Context) (document, error) {
		_, c, err := ReadAnyCluster(ctx, store)
		return clusterDocument(c, err)
	})
	return err
}

// clusterDocument identifies the version of cluster.json that a read has found.
func clusterDocument(c Cluster, err error) (document, error) {
	if e, ok := errors.AsType[*CutoverError](err); ok {
		return document{e.Cutover.writeID, e.Cutover.version}, nil
	}
	return document{c.WriteID, c.version}, err
}

// adoptOrSucceed follows a failure to create cluster.json. It returns the existing cluster, or
// writes c in place of a finished cutover whose copy c begins with.
func (r *Registry) adoptOrSucceed(ctx context.Context, c Cluster) (Cluster, error) {
	existing, err := r.Cluster(ctx)
	e, ok := errors.AsType[*CutoverError](err)
	if !ok || e.Cutover.State != CutoverDone {
		return existing, err
	}
	if c.Origin != e.Cutover.Origin {
		return Cluster{}, fmt.Errorf("registry: the cutover from etcd has copied up to revision %d, but the bucket's history ends at %d: "+
			"put its snapshot back", e.Cutover.Origin, c.Origin)
	}
	if followed := e.Cutover.Followed; !followed.IsZero() {
		c.Origin = followed.Origin(c.Origin)
	}
	c.stored.Cutover = marshal(e.Cutover)
	c, err = r.putCluster(ctx, c, objectstore.IfMatch(e.Cutover.version))
	if errors.Is(err, ErrConflict) {
		return r.Cluster(ctx)
	}
	return c, err
}

// FollowsEtcd reports whether a bucket is known to follow an etcd.
func FollowsEtcd(ctx context.Context, store objectstore.Store) bool {
	doc, _ := ReadCutover(ctx, store) // a history can be read without cluster.json
	return doc.Follows()
}
