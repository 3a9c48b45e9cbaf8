// Package config reads what Netsy's processes are told: the cluster file (JSONC,
// the same everywhere in a cluster) and each process's own environment or flags.
//
// Every setting is one entry of a table (fields.go, settings.go) with its default,
// limits and explanation. Parsing, validation, command-line flags, the reference in
// docs/configuration.md and `netsyctl config explain` all come from these tables.
// Reading never stops at the first mistake: all are reported at once, as Problems.
package config

import (
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// Cluster is the content of the cluster file. Field comments are in fields.go.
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
	CompactionInterval  time.Duration // 0: never
	CompactionRetention time.Duration // 0: as EtcdAPI has it
	EtcdAPI             string        // APIKubernetes or APIEtcd
	QuotaMB             int           // 0: none
}

// Storage says where the object storage is.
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

// Backup says where a copy of the bucket is kept.
type Backup struct {
	Bucket string // a URL, see ParseBucket; empty: nowhere
}

// Elector holds the rules of elections.
type Elector struct {
	DegradationCount      int
	DeregistrationTimeout time.Duration
	PrimaryPriorTimeout   time.Duration
}

// Replication holds the rules of the quorum path.
type Replication struct {
	Quorum           int // QuorumMajority, 0 (object storage only), or acks needed
	DegradationCount int
	QuorumTimeout    time.Duration
	ChunkBuffer      ChunkBuffer
}

// ChunkBuffer says when committed records go to the object log.
type ChunkBuffer struct {
	ThresholdSizeMB     int
	ThresholdAgeMinutes int // 0: five seconds
}

// Durability says how often writes are committed, and which losses are accepted.
type Durability struct {
	Window          time.Duration // 0: nothing
	AcceptLossAfter time.Duration // 0: an operator accepts the loss
	CommitInterval  time.Duration // 0: as soon as they come

	AcceptQuorumLossAfter time.Duration // like AcceptLossAfter, for the disks of most voters
}

// Snapshot says when the compactor writes one, and what it keeps. A threshold of 0 is off.
type Snapshot struct {
	ThresholdRecords    int
	ThresholdSizeMB     int
	ThresholdAgeMinutes int
	Retention           time.Duration
	Keep                int
	RestoreWindow       time.Duration // 0: none
	KeepDaily           int           // 0: none
}

// Values of the fields that choose among a few.
const (
	ProviderS3    = open.ProviderS3
	ProviderGCS   = open.ProviderGCS
	ProviderAzure = open.ProviderAzure
	ProviderFile  = open.ProviderFile

	EncryptionProvider = open.EncryptionProviderManaged
	EncryptionKMS      = open.EncryptionKMS

	APIKubernetes = "kubernetes"
	APIEtcd       = "etcd"

	// QuorumMajority: floor(V/2) acks of V voters beside the Primary's own commit.
	QuorumMajority = -1
)

// LeaseDuration is how long a read lease lasts that this cluster's elector grants.
func (c *Cluster) LeaseDuration() time.Duration { return LeaseDuration(c.Elector.PrimaryPriorTimeout) }

// Defaults returns a Cluster in which every field that has a default has it.
func Defaults() *Cluster {
	c := &Cluster{}
	for _, f := range fields {
		f.reset(c)
	}
	return c
}
