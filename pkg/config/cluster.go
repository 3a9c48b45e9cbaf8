// Package config loads Netsy's configuration: the cluster file, which is JSONC and identical across a cluster, and each
// process's own environment variables and flags.
//
// Every setting is an entry in a table (fields.go, settings.go) with its default, limits and description. Parsing,
// validation, command-line flags, docs/reference/configuration.md and `netsyctl config explain` are all derived from these
// tables. Validation doesn't stop at the first error, but reports all errors together as Problems.
package config

import (
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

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
