package clusterview

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/storeclock"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Leadership holds cluster.json and the state of the elector's lock.
type Leadership struct {
	Cluster  registry.Cluster
	Elector  *Leader
	Renewed  objectstore.Version // version of the elector's lock, which changes with each renewal
	Written  time.Time           // when that version was stored, by the store's clock
	LockAge  time.Duration       // the age of that version when it was read, or 0 if unknown
	Problems []string
}

// readLeadership costs two requests.
func (c *Collector) readLeadership(ctx context.Context, r *Reading) error {
	cluster, err := c.reg.Cluster(ctx)
	if err != nil {
		return err
	}
	lock, age, err := c.readElectorLock(ctx)
	if r.Leadership == nil || r.Leadership.Renewed != lock.Version {
		r.Seen.Renewed = time.Now() // the elector has renewed the lock at or before this time
	}
	r.Leadership = &Leadership{
		Cluster:  cluster,
		Elector:  leaderOf(lock, err),
		Renewed:  lock.Version,
		Written:  lock.Modified,
		LockAge:  age,
		Problems: problems(err, objectstore.ErrNotFound),
	}
	return nil
}

// readElectorLock also returns the lock's age. It uses the store's clock if the answer has a date,
// because the observer's may be wrong.
func (c *Collector) readElectorLock(ctx context.Context) (leaderlock.Status, time.Duration, error) {
	var clock storeclock.Clock
	lock, err := leaderlock.ReadStatus(clock.Listen(ctx), c.o.Store, bucket.ElectorLockKey, c.o.ClusterID)
	if lock.Modified.IsZero() {
		return lock, 0, err
	}
	return lock, clock.Estimate().Sub(lock.Modified), err
}

func redactLeadership(v *View) {
	v.Elector = nameOnly(v.Elector)
	v.MovingTo = providerOf(v.MovingTo)
}

// Registered holds the cluster's registered nodes, its members and its leading compactor.
type Registered struct {
	Nodes     []registry.Node
	Gone      []registry.Node // recently deregistered
	Members   registry.Members
	Compactor *Leader
	Damaged   []error  // registrations that can't be parsed
	Problems  []string // includes Damaged
}

// readRegistered costs three requests, plus one per changed node. It fails only if nodes/ can't be
// listed.
func (c *Collector) readRegistered(ctx context.Context, r *Reading) error {
	nodes, damaged, err := c.list.Refresh(ctx)
	if err != nil {
		// cluster.json still identifies the Primary and the voters.
		r.Registered = cmp.Or(r.Registered, &Registered{})
		return err
	}
	members, memberErr := c.reg.Members(ctx)
	lock, lockErr := leaderlock.ReadStatus(ctx, c.o.Store, bucket.CompactorLockKey, c.o.ClusterID)
	r.Registered = &Registered{
		Nodes:     nodes,
		Gone:      c.list.Gone(),
		Members:   members,
		Compactor: leaderOf(lock, lockErr),
		Damaged:   damaged,
		Problems: slices.Concat(
			problems(memberErr, registry.ErrNotFound),
			problems(lockErr, objectstore.ErrNotFound),
			problems(errors.Join(damaged...), nil)),
	}
	return nil
}

// endedCleanly computes View.EndedCleanly.
func (r *Registered) endedCleanly(lockWritten time.Time) bool {
	isLastWrite := func(gone registry.Node) bool {
		isLater := func(n registry.Node) bool { return n.Modified.After(gone.Modified) }
		return !lockWritten.After(gone.Modified) && !slices.ContainsFunc(r.Nodes, isLater)
	}
	return len(r.Nodes) == 0 || slices.ContainsFunc(r.Gone, isLastWrite)
}

func redactRegistered(v *View) {
	v.Compactor = nameOnly(v.Compactor)
	for i := range v.Nodes {
		n := &v.Nodes[i]
		n.ClientURLs, n.PeerURLs = []string{}, []string{}
		n.ListenerURLs = nil
	}
	for i := range v.SharedAddresses {
		v.SharedAddresses[i].URL = ""
	}
}

func leaderOf(lock leaderlock.Status, err error) *Leader {
	if err != nil || lock.LeaderID == "" {
		return nil
	}
	return &Leader{LeaderID: lock.LeaderID, Address: lock.Address, Quiet: lock.Quiet}
}

func nameOnly(l *Leader) *Leader {
	if l == nil {
		return nil
	}
	return &Leader{LeaderID: l.LeaderID, Quiet: l.Quiet}
}
