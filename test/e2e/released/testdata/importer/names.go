package main

import (
	"context"
	"iter"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/compactor"
	"github.com/netsy-io/netsy/pkg/etcdapi"
	"github.com/netsy-io/netsy/pkg/mvcc"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/objectlog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/primary"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/registry"
	"github.com/netsy-io/netsy/pkg/replication"
	"github.com/netsy-io/netsy/pkg/snapshot"
)

// This file names every type, field and method that devcluster's signatures reach outside the promised packages,
// with the type that it had when it was released. It only has to compile. A name whose type can't be written outside
// Netsy is only mentioned.

func is[T any](T) {}

var (
	_ *compactor.Metrics
	_ *objectlog.Metrics
	_ *snapshot.Metrics
	_ = []etcdapi.Profile{etcdapi.ProfileKubernetes, etcdapi.ProfileEtcd}
	_ = []registry.Mode{registry.ModeObjectStorage, registry.ModeQuorum, registry.ModeLocal}
	_ = []node.Code{node.CodeOK}
)

func _(v *compactor.Options) {
	is[objectstore.Store](v.Store)
	is[string](v.ClusterID)
	is[string](v.ID)
	is[compactor.Thresholds](v.Thresholds)
	is[time.Duration](v.Retention)
	is[int](v.Keep)
	is[string](v.Dir)
	is[hclog.Logger](v.Logger)
	is[*compactor.Metrics](v.Metrics)
	is[*snapshot.Metrics](v.SnapshotMetrics)
	is[*objectlog.Metrics](v.LogMetrics)
	is[int](v.KeepDaily)
	is[time.Duration](v.RestoreWindow)
}

func _(v *compactor.Thresholds) {
	is[int64](v.Records)
	is[int64](v.Size)
	is[time.Duration](v.Age)
}

func _(v *etcdapi.ListenerOptions) {
	is[[]string](v.Hosts)
	is[bool](v.NoGateway)
	is[[]string](v.Origins)
}

func _(v *etcdapi.Server) {
	is[func(http.Handler) http.Handler](v.HTTP)
	is[func() pb.KVServer](v.KV)
	is[func() pb.LeaseServer](v.Lease)
	is[func(*grpc.Server)](v.Register)
	is[func()](v.Wait)
	is[func() pb.WatchServer](v.Watch)
	is[func() grpc.ServerOption](v.CountBytes)
	is[func()](v.EndContenders)
	is[func(http.Handler, http.Handler, etcdapi.ListenerOptions) http.Handler](v.ListenerHTTP)
	is[func(http.Handler) http.Handler](v.Probes)
}

func _(v *mvcc.Snapshot) {
	_ = v.Auth
	is[func(func(key []byte, lease int64))](v.EachLeased)
	is[func() int](v.Len)
	is[func() record.Revision](v.Revision)
	_ = v.Size
	is[func(string) bool](v.Has)
	is[func() iter.Seq2[string, int64]](v.Sizes)
}

func _(v *node.Node) {
	is[func() *etcdapi.Server](v.API)
	is[func(context.Context) (*primary.Reign, error)](v.Active)
	is[func(context.Context) error](v.AwaitLeader)
	is[func() <-chan struct{}](v.Changed)
	is[func() *peerpb.ClusterState](v.ClusterState)
	is[func(func() any) http.Handler](v.HealthHandler)
	is[func() string](v.Incarnation)
	is[func() string](v.Needed)
	is[func() peerpb.PeerServer](v.PeerServer)
	is[func() node.Readiness](v.Readiness)
	is[func(context.Context) error](v.Run)
	is[func() string](v.KeepAwakeReason)
}

func _(v *node.Readied) {
	is[node.Code](v.Code)
	is[string](v.Reason)
}

func _(v *node.Readiness) {
	is[node.Code](v.Code)
	is[string](v.Reason)
	is[node.Readied](v.Warning)
	is[func(...string) bool](v.Except)
	is[func() string](v.Line)
	is[func() bool](v.OK)
}

func _(v *primary.ReadLease) {
	is[record.Epoch](v.Epoch)
	is[time.Time](v.Sent)
	is[time.Duration](v.Duration)
}

func _(v *primary.Reign) {
	is[func(context.Context, *pb.InternalRaftRequest) (record.Revision, error)](v.Administer)
	is[func(context.Context, record.Revision) error](v.Compact)
	is[func(context.Context) error](v.Confirm)
	is[func(context.Context, *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error)](v.DeleteRange)
	is[func(context.Context) error](v.Drain)
	is[func() bool](v.Eager)
	is[func(error)](v.End)
	is[func() record.Epoch](v.Epoch)
	is[func() error](v.Err)
	is[func() *replication.Feed](v.Feed)
	is[func() bool](v.Full)
	is[func(context.Context, *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error)](v.GrantLease)
	is[func(context.Context, string) error](v.HandOver)
	is[func() bool](v.HoldsLeases)
	is[func(context.Context, *pb.LeaseKeepAliveRequest) (*pb.LeaseKeepAliveResponse, error)](v.KeepLease)
	is[func(context.Context, int64) (int64, int64, error)](v.LeaseGrant)
	is[func(context.Context, *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error)](v.LeaseTerms)
	is[func(context.Context, *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error)](v.Leases)
	is[func() <-chan struct{}](v.Over)
	is[func(context.Context, *pb.PutRequest) (*pb.PutResponse, error)](v.Put)
	_ = v.QuotaUse
	is[func(context.Context, registry.NodeRef) error](v.RemoveVoter)
	is[func(primary.ReadLease)](v.RenewLease)
	is[func(context.Context, *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error)](v.RevokeLease)
	_ = v.SetQuota
	is[func(context.Context) (*mvcc.Snapshot, error)](v.Snapshot)
	is[func() (registry.Mode, []registry.NodeRef, bool)](v.Standing)
	is[func(error)](v.Stop)
	_ = v.TenantUse
	is[func(context.Context, *pb.TxnRequest) (*pb.TxnResponse, error)](v.Txn)
	is[func() primary.Unflushed](v.Unflushed)
	is[func() bool](v.DiskFull)
	is[func() bool](v.FlushesImmediately)
	is[func() (registry.Mode, []registry.NodeRef, bool)](v.Status)
}

func _(v *primary.Unflushed) {
	is[int64](v.Revisions)
	is[int64](v.Bytes)
	is[time.Duration](v.Age)
}

func _(v *registry.NodeRef) {
	is[string](v.NodeID)
	is[string](v.Incarnation)
	is[func() bool](v.IsZero)
	is[func() string](v.String)
}

func _(v *replication.CompactionAnswer) {
	is[registry.NodeRef](v.Ref)
	is[bool](v.Answered)
	is[bool](v.Agreed)
	is[record.Revision](v.Needed)
}

func _(v *replication.Feed) {
	is[func(context.Context, record.Revision, bool) []replication.CompactionAnswer](v.AskCompaction)
	is[func() <-chan struct{}](v.Changed)
	is[func(error)](v.Close)
	is[func(record.Revision, record.Revision)](v.Committed)
	is[func() []replication.Follower](v.Followers)
	is[func(record.Revision, record.Pos)](v.Logged)
	is[func(context.Context, func(answered []registry.NodeRef) bool) error](v.Round)
	is[func([]record.Record)](v.Send)
	is[func(string, peerpb.Peer_FollowServer) error](v.Serve)
	is[func(record.Revision)](v.Stored)
	is[func(string)](v.WritesWait)
	is[func(context.Context) map[string]time.Duration](v.Ping)
}

func _(v *replication.Follower) {
	is[registry.NodeRef](v.Ref)
	is[bool](v.Connected)
	is[bool](v.Healthy)
	is[record.Revision](v.Receipt)
	is[record.Revision](v.Published)
	is[record.Revision](v.Needed)
}
