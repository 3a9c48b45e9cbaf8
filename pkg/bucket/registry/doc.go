// Package registry manages the documents through which Netsy's processes find each other in object storage:
//   - cluster.json: the Primary, the durability rule, and the initial history, which package bootstrap chooses
//   - members.json: the member ids
//   - nodes/{node_id}.json: each node's addresses
//
// Every write is conditional, and preserves the fields that it doesn't change, including unknown ones. It also
// increments seq and sets a random write_id. So no two versions have the same bytes, which matters because a version
// token may be a content hash. The write id also lets a writer recognize its own write after a lost response.
package registry

import (
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Keys of the documents, under the store's prefix.
const (
	ClusterKey  = "cluster.json"
	MembersKey  = "members.json"
	NodesPrefix = "nodes/"
)

// Size limits for reading documents. They are generous: a voter or member entry takes about 100 bytes.
const (
	maxDocument = 1 << 20
	maxNode     = 64 << 10
)

// Registry reads and writes the documents of one cluster. It caches nothing, and is safe for concurrent use.
//
// Every change takes the same steps: read a version, change a copy, and write the copy on the condition that the
// version is still current. A write has three outcomes:
//
//   - It succeeds.
//   - Another writer was first: ErrConflict. The methods named Update then start over. SwapCluster doesn't, because an
//     elector's decision is valid only for the version that it has examined.
//   - The response is lost. The Registry reads the document back, and looks for its own write_id. If the old version is
//     still there, the write may yet arrive: ErrUnknownOutcome.
//
// A condition can't detect that the whole bucket was emptied or rolled back. So a process can give its Registry a
// Witness, which remembers the last cluster.json, and Cluster refuses any version that contradicts that one.
type Registry struct {
	store     objectstore.Store
	clusterID string
	startID   string  // random; identifies this process's registrations
	witness   Witness // optional; see WithWitness

	server bool // see ForServer
	keys   encryption.Keyring
}

// New returns a Registry for the cluster whose documents are in store.
func New(store objectstore.Store, clusterID string) *Registry {
	return &Registry{store: store, clusterID: clusterID, startID: newWriteID()}
}

// ForServer is like New, for a node, elector or compactor. If keys is nil, reading an encrypted cluster's cluster.json
// fails with encryption.ErrKeyNeeded. Once the keyring has enabled encryption, each write of cluster.json marks the
// cluster as encrypted.
func ForServer(store objectstore.Store, clusterID string, keys encryption.Keyring) *Registry {
	r := New(store, clusterID)
	r.server, r.keys = true, keys
	return r
}

// HasKey reports whether the server has a keyring.
func (r *Registry) HasKey() bool { return r.keys != nil }

// NodeKey returns the key of a node's document.
func NodeKey(nodeID string) string { return NodesPrefix + nodeID + ".json" }
