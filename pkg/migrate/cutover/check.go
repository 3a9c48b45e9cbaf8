package cutover

import (
	"context"
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/migrate/internal/fence"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
)

// Plan is what Check has found.
type Plan struct {
	Members  []remote.Member
	Previous registry.Cutover // the bucket's latest attempt, if any
	Fenced   bool             // that attempt's fence is still raised
	Begun    bool             // the bucket holds a cluster
}

const needsEtcd = "a cutover needs a running etcd 3.5 or later with a quorum, and for other servers there is the plain import"

// Check examines etcd, and changes nothing. It returns ErrDone if only Finish is left to do.
func (c *Cutover) Check(ctx context.Context) (p Plan, err error) {
	doc, err := readDocument(ctx, c.Store)
	p.Previous, p.Begun = doc.Cutover, doc.Kind == registry.KindCluster
	c.mayBeFenced = err != nil || (p.Previous.Fence != 0 && doc.BelongsToEtcd())
	switch {
	case err != nil:
		return p, err
	case p.Previous.State == registry.CutoverDone:
		return p, c.checkDone(ctx, doc)
	}
	alarms, err := fence.ID(p.Previous.Fence).Alarms(ctx, c.Etcd)
	if err != nil {
		return p, fmt.Errorf("%w; %s", err, needsEtcd)
	}
	p.Fenced, c.mayBeFenced = alarms.Raised, alarms.Raised
	if p.Previous.State == registry.CutoverRevoked {
		return p, fmt.Errorf("%s: %w: name an empty bucket or prefix", c.Store, registry.ErrRevoked)
	}
	if err := c.checkSameEtcd(p.Previous); err != nil {
		return p, err
	}
	if err := checkNoOthers(alarms); err != nil {
		return p, err
	}
	if p.Members, err = c.Etcd.Members(ctx); err != nil {
		return p, err
	}
	return p, c.checkMembers(ctx, p.Members)
}

// checkMembers checks the members' versions, the user's rights and the members' hashes. Found later, a problem with the first two
// would cost a pause of the writes. Members that differ would make the copy depend on which one is read.
func (c *Cutover) checkMembers(ctx context.Context, members []remote.Member) error {
	for _, m := range members {
		var minor int
		if _, err := fmt.Sscanf(m.Version, "3.%d", &minor); err == nil && minor < 5 {
			return fmt.Errorf("the member %q has version %q: %s", m.Name, m.Version, needsEtcd)
		}
	}
	if _, err := pb.NewAuthClient(c.Etcd).UserList(ctx, &pb.AuthUserListRequest{}); err != nil {
		return fmt.Errorf("listing etcd's users: %w; with Auth, name a user with the role root in --user", err)
	}
	return remote.CheckHashes(ctx, members, c.Progress.Step)
}

// checkDone is called if the bucket holds a finished cutover. It returns ErrDone if the server is stopped, still has that
// cutover's fence, or is the Netsy cluster that replaced it. Any other server has data that the bucket lacks: the operator has named
// the wrong bucket, or has returned to etcd since.
func (c *Cutover) checkDone(ctx context.Context, doc registry.Document) error {
	done, cluster := doc.Cutover, doc.Cluster
	if c.Etcd.Refuses(ctx) {
		return ErrDone
	}
	alarms, err := fence.ID(done.Fence).Alarms(ctx, c.Etcd)
	if err != nil {
		return fmt.Errorf("%s has taken over from an etcd, at revision %d, but it is unknown whether from this one: %w",
			c.Store, done.Origin-1, err)
	}
	isSuccessor := c.Etcd.ClusterID() == registry.ClusterNumber(cluster.ClusterID, cluster.HistoryID)
	if alarms.Raised || isSuccessor {
		return ErrDone
	}
	return fmt.Errorf("%s holds an earlier cutover, which hasn't fenced this etcd: name an empty bucket or prefix", c.Store)
}

func (c *Cutover) checkSameEtcd(attempt registry.Cutover) error {
	if attempt.State == "" {
		return nil
	}
	return c.Etcd.CheckID(attempt.EtcdID)
}

func checkNoOthers(alarms fence.Alarms) error {
	if len(alarms.Others) == 0 {
		return nil
	}
	return fmt.Errorf("etcd has an alarm that isn't this cutover's: %s; resolve that first", strings.Join(alarms.Others, ", "))
}
