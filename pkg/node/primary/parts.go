package primary

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/keyspace"
	"github.com/netsy-io/netsy/pkg/kv/quota"
	"github.com/netsy-io/netsy/pkg/record"
)

// These methods pass a call to one of the term's parts, which describes it.

func (t *Term) RenewLease(l ReadLease) { t.proof.RenewLease(l) }

func (t *Term) Confirm(ctx context.Context) error { return t.proof.Confirm(ctx) }

func (t *Term) SnapshotFor(ctx context.Context, asker registry.NodeRef, promised record.Epoch) (*keyspace.Snapshot, error) {
	return t.proof.SnapshotFor(ctx, asker, promised)
}

func (t *Term) Snapshot(ctx context.Context) (*keyspace.Snapshot, error) {
	return t.proof.Snapshot(ctx)
}

func (t *Term) GrantUnstoredLease(ctx context.Context, ttl int64) (id, granted int64, err error) {
	return t.leases.GrantUnstoredLease(ctx, ttl)
}

func (t *Term) GrantLease(ctx context.Context, req *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	return t.leases.GrantLease(ctx, req)
}

func (t *Term) RevokeLease(ctx context.Context, req *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	return t.leases.RevokeLease(ctx, req)
}

func (t *Term) KeepLease(ctx context.Context, req *pb.LeaseKeepAliveRequest) (*pb.LeaseKeepAliveResponse, error) {
	return t.leases.KeepLease(ctx, req)
}

func (t *Term) LeaseTerms(ctx context.Context, req *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	return t.leases.LeaseTerms(ctx, req)
}

func (t *Term) Leases(ctx context.Context, req *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	return t.leases.Leases(ctx, req)
}

func (t *Term) HoldsLeases() bool { return t.leases.HoldsLeases() }

func (t *Term) Administer(ctx context.Context, req *pb.InternalRaftRequest) (record.Revision, error) {
	return t.users.Administer(ctx, req)
}

func (t *Term) SetQuota(ctx context.Context, role string, q auth.Quota) error {
	return t.users.SetQuota(ctx, role, q)
}

func (t *Term) TenantUse() []quota.TenantUse { return t.users.TenantUse() }

func (t *Term) Compact(ctx context.Context, rev record.Revision) error {
	return t.compaction.Compact(ctx, rev)
}

func (t *Term) QuotaUse() quota.Use { return t.space.QuotaUse() }

func (t *Term) Unflushed() Unflushed { return t.space.Unflushed() }

func (t *Term) TimeLeft() (left time.Duration, ok bool) { return t.space.TimeLeft() }

func (t *Term) PacedRate() float64 { return t.space.PacedRate() }

// DiskFull reports whether puts are refused because the disk is nearly full.
func (t *Term) DiskFull() bool { return t.space.diskShortOf(0) }
