package registry

import (
	"crypto/rand"
	"hash/fnv"
	"strings"
)

// numbered begins the id of a history that has a cluster number of its own. The sign is part of the id, because
// earlier versions hand the id on unchanged: from elector to node, in a move, and in a rebuild from the nodes' disks.
const numbered = "n_"

// NewHistoryID returns a random id for a history that begins now.
func NewHistoryID() string { return numbered + rand.Text() }

// LateHistoryID returns a random id for a history that began before histories had ids. Its cluster number stays as it was.
func LateHistoryID() string { return rand.Text() }

// ClusterNumber returns the cluster_id of etcd's response headers. Clients notice by it that revisions and terms have
// begun again. For a history that is unknown, or that an earlier version began, it is derived from the cluster's name.
func ClusterNumber(clusterName, historyID string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(clusterName))
	if strings.HasPrefix(historyID, numbered) {
		h.Write([]byte(historyID))
	}
	return max(h.Sum64(), 1)
}
