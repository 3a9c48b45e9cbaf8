//go:build linux

package iam

// reason justifies a role's access to a key by naming the calls that need it, and when they run.
type reason struct{ calls, when string }

// prober applies to every role that writes.
var prober = reason{"objectstore.Probe, settings.Update", "at each start: tries whether the store honours conditional writes; reads and records the cluster's settings"}

// Reasons related to trust through the bucket.
var (
	readsTrust  = reason{"trust.Run", "without a CA: the others' certificates"}
	writesTrust = reason{"trust.Publish, trust.Leave", "without a CA: its own certificate, from start to stop"}
)

// Reasons related to encryption.
var (
	keepsKeyring = reason{"keyring.Join, keyring.Run", "with encryption: the first process makes it; all read it every minute, and put it back if it is lost"}
	holdsKey     = reason{"keyring.Run, keyring.Leave", "with encryption: which keys it uses, from start to stop"}
	findsTraces  = reason{"keyring.Create, keyring.ReadStatus", "with encryption: reads the header, to see which key the file needs"}
)

// reasons has an entry for each role and key in the policies. The when fields appear in deploy/iam/README.md.
var reasons = map[string]map[string]reason{
	"node": {
		"keyring.json":          keepsKeyring,
		"keyholders/*":          {"keyring.Holders", "with encryption: a rotation waits until every process has the new key"},
		"keyholders/node/*":     holdsKey,
		"pins/*":                findsTraces,
		"bootstrap.netsy":       findsTraces,
		"trust/*":               readsTrust,
		"trust/peer/*":          writesTrust,
		"cluster.json":          {"registry.Cluster, registry.UpdateAsPrimary", "reads it at start, every 25 s as Primary, for some reads, and before a change; the Primary writes durability mode, compaction and the log's end"},
		"members.json":          {"clusterview.Refresh", "the status page"},
		"nodes/*":               {"registry.RegisterNode", "writes its own and reads all at each start, as the status page does"},
		"leader/elector.json":   {"leaderlock.Read", "at each start, and for MemberList: where the elector is"},
		"leader/compactor.json": {"clusterview.Refresh", "the status page"},
		"backup.json":           {"clusterview.Refresh", "the status page, and the metrics of a separate copier"},
		"chunks/*":              {"objectlog.Read, objectlog.Append", "reads them at start and when it has fallen behind; the Primary writes them, and checks that they stay"},
		"snapshots/*":           {"snapshot.Open", "reads them at start and when it has fallen behind"},
		"probe/*":               prober,
	},
	"elector": {
		"keyring.json":          keepsKeyring,
		"keyholders/*":          {"keyring.ReadStatus", "with encryption: the status page"},
		"keyholders/elector/*":  holdsKey,
		"pins/*":                findsTraces,
		"trust/*":               readsTrust,
		"trust/elector/*":       writesTrust,
		"cluster.json":          {"registry.Cluster, registry.SwapCluster, registry.CreateCluster", "when it begins to lead, and in each election"},
		"members.json":          {"registry.Members, registry.AssignMembers", "at start, and when a node is new"},
		"nodes/*":               {"registry.Refresh, registry.Deregister, registry.DeleteNode", "finds the nodes, and deregisters those that are gone"},
		"leader/elector.json":   {"leaderlock.Run", "its lock, renewed every few seconds"},
		"leader/compactor.json": {"clusterview.Refresh", "the status page"},
		"backup.json":           {"clusterview.Refresh", "the status page"},
		"chunks/*":              {"clusterview.Refresh", "the status page"},
		"snapshots/*":           {"bootstrap.EnsureCluster", "a cluster's first start"},
		"bootstrap.netsy":       {"bootstrap.EnsureCluster", "a cluster's first start"},
		"probe/*":               prober,
	},
	"compactor": {
		"keyring.json":           keepsKeyring,
		"keyholders/compactor/*": holdsKey,
		"bootstrap.netsy":        findsTraces,
		"cluster.json":           {"registry.Cluster", "the compaction revision"},
		"leader/elector.json":    {"compactor.Plan", "--dry-run: the store's time"},
		"leader/compactor.json":  {"leaderlock.Run", "its lock"},
		"chunks/*":               {"objectlog.Read, compactor.Once", "merges them, then deletes them or leaves a tombstone"},
		"snapshots/*":            {"snapshot.Merge, snapshot.Publish, compactor.Once", "writes new ones, and deletes those that are no longer kept"},
		"pins/*":                 {"bucket.ListPins, compactor.Once", "deletes those that have expired"},
		"probe/*":                prober,
	},
	"operator-readonly": {
		"*": {"clusterview.Collect, verify.Run, restore.Make", "netsyctl commands that only read, and the source of a restore"},
	},
	"operator-admin": {
		"keyring.json":  {"keyring.AddMaster, keyring.Fork", "netsyctl encryption; and import, restore and rescue with encryption"},
		"trust/admin/*": {"trust.Publish, trust.Tidy", "without a CA: the certificate with which a netsyctl command asks nodes"},
		"*":             {"clusterview.Collect, verify.Run, restore.Make", "as operator-readonly"},
		"cluster.json":  {"recovery.Recover", "netsyctl cluster recover"},
		"nodes/*":       {"registry.Deregister, registry.DeleteNode", "netsyctl cluster forget"},
		"pins/*":        {"snapshot.PublishAs, bucket.ListPins", "netsyctl pin add and remove"},
		"snapshots/*":   {"snapshot.Publish", "netsyctl bucket snapshot create, import, restore, rescue, and cluster recover --from-nodes"},
		"probe/*":       {"objectstore.Probe", "netsyctl config set and unset; import and restore try the store first"},
	},
}
