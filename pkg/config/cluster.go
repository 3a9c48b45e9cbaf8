// Package config loads Netsy's configuration: the cluster file, which is JSONC and identical across a cluster, and each
// process's own environment variables and flags.
//
// Every setting is an entry in a table (fields.go, settings.go) with its default, limits and description. Parsing,
// validation, command-line flags, docs/configuration.md and `netsyctl config explain` are all derived from these
// tables. Validation doesn't stop at the first error, but reports all errors together as Problems.
package config

import (
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// Cluster is the content of the cluster file. Its fields are documented in docs/configuration.md.
type Cluster struct {
	ClusterID           string
	Storage             Storage
	HeartbeatInterval   time.Duration
	Elector             Elector
	Replication         Replication
	Durability          Durability
	Snapshot            Snapshot
	Backup              Backup
	Encryption          Encryption
	CompactionInterval  time.Duration // 0 disables automatic compaction
	CompactionRetention time.Duration // 0 selects the default for EtcdAPI
	EtcdAPI             string        // APIKubernetes or APIEtcd
	QuotaMB             int           // 0 means no quota
}

// Storage configures the object storage.
type Storage struct {
	Provider   string // ProviderS3, ProviderGCS, ProviderAzure or ProviderFile
	BucketName string // for ProviderFile: an absolute directory
	KeyPrefix  string
	Class      string
	Encryption string // EncryptionProvider or EncryptionKMS
	KMSKeyID   string
	Region     string
	Endpoint   string
	PathStyle  bool
	Profile    string
}

// Backup configures a copy of the bucket.
type Backup struct {
	Bucket string // a URL (see ParseBucket); empty disables the copy
}

// Elector configures elections.
type Elector struct {
	DegradationCount      int
	DeregistrationTimeout time.Duration
	PrimaryPriorTimeout   time.Duration
}

// Replication configures quorum commits.
type Replication struct {
	Quorum           int // QuorumMajority, 0 (object storage only), or acks needed
	DegradationCount int
	QuorumTimeout    time.Duration
	ChunkBuffer      ChunkBuffer
}

// ChunkBuffer configures when committed records are flushed to the object log.
type ChunkBuffer struct {
	ThresholdSizeMB     int
	ThresholdAgeMinutes int // 0 means five seconds
}

// Durability configures how often writes are committed, and which data losses are accepted.
type Durability struct {
	Window          time.Duration // 0 allows no loss
	AcceptLossAfter time.Duration // 0 waits for an operator to accept the loss
	CommitInterval  time.Duration // 0 commits immediately

	AcceptQuorumLossAfter time.Duration // like AcceptLossAfter, for the disks of a majority of voters
}

// Snapshot configures when the compactor writes snapshots, and how much history it retains. A threshold of 0 is
// disabled.
type Snapshot struct {
	ThresholdRecords    int
	ThresholdSizeMB     int
	ThresholdAgeMinutes int
	Retention           time.Duration
	Keep                int
	RestoreWindow       time.Duration // 0 disables the window
	KeepDaily           int           // 0 disables daily snapshots
}

// Values of the enumerated fields.
const (
	ProviderS3    = open.ProviderS3
	ProviderGCS   = open.ProviderGCS
	ProviderAzure = open.ProviderAzure
	ProviderFile  = open.ProviderFile

	EncryptionProvider = open.EncryptionProviderManaged
	EncryptionKMS      = open.EncryptionKMS

	APIKubernetes = "kubernetes"
	APIEtcd       = "etcd"

	// QuorumMajority requires floor(V/2) acks from V voters, in addition to the Primary's own commit.
	QuorumMajority = -1
)

// LeaseDuration returns the duration of the read leases that this cluster's elector grants.
func (c *Cluster) LeaseDuration() time.Duration { return LeaseDuration(c.Elector.PrimaryPriorTimeout) }

// Defaults returns a Cluster with every optional field set to its default.
func Defaults() *Cluster {
	c := &Cluster{}
	for _, f := range fields {
		f.reset(c)
	}
	return c
}
