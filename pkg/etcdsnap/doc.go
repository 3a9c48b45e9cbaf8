// Package etcdsnap reads and writes etcd's snapshot files, and converts their contents to and from Netsy's history. See
// DESIGN.md.
//
// A snapshot file, as written by `etcdctl snapshot save`, is etcd's bbolt database followed by its SHA-256. A member's
// own database (member/snap/db) has no hash. The package supports the storage schema of etcd 3.5 and 3.6.
package etcdsnap

// etcd's bbolt buckets. otherBuckets hold no converted data, and are created only because etcd expects them.
var (
	bucketKey   = []byte("key")
	bucketMeta  = []byte("meta")
	bucketLease = []byte("lease")
	bucketAuth  = []byte("auth")
	bucketUsers = []byte("authUsers")
	bucketRoles = []byte("authRoles")

	// bucketQuotas is Netsy's addition: the quotas of roles as JSON, by role. etcd keeps the bucket and ignores it.
	bucketQuotas = []byte("netsyQuotas")

	otherBuckets = []string{"alarm", "cluster", "members", "members_removed"}
)

// Keys in the meta bucket.
var (
	metaScheduledCompact = []byte("scheduledCompactRev")
	metaFinishedCompact  = []byte("finishedCompactRev")
	metaConsistentIndex  = []byte("consistent_index")
	metaTerm             = []byte("term")
	metaStorageVersion   = []byte("storageVersion")
)

// Keys in the auth bucket.
var (
	authEnabled  = []byte("authEnabled")
	authRevision = []byte("authRevision")
)
