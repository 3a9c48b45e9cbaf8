package admission

// disk describes which history a data directory holds.
type disk int

const (
	diskEmpty   disk = iota // the directory holds no history, or the process has no data directory
	diskOwn                 // the history that cluster.json names
	diskOther               // another history
	diskUnnamed             // the directory or the bucket has no history id, so they can't be compared
)

// encryption is a bucket's stage on the way to being encrypted.
type encryption int

const (
	off       encryption = iota // no keyring
	pending                     // a pending keyring that no node uses
	requested                   // a pending keyring, and a registered node has a key or an operator has confirmed it
	on
)

// facts describe a starting process, its data directory and its bucket.
type facts struct {
	node   bool // the process is a node, not an elector or a compactor
	hasKey bool

	disk          disk
	diskEncrypted bool // the data directory has a keyring that encrypts
	otherOwner    bool // the data directory belongs to another node id or cluster id
	etcdFiles     bool // the data directory contains etcd's data

	cluster    bool // the bucket has a cluster.json, or a node's registration
	records    bool // the bucket has data files
	writes     bool // the data files may hold what a client has written, unlike those of netsyctl init
	seeded     bool // the data files come from a restore or an import, and no cluster has started from them yet
	rolledBack bool // the bucket's cluster.json contradicts the version recorded in the data directory
	registered bool // the bucket has a registration with this node's id, even if that node has left
	encryption encryption
}

type verdict int

const (
	admit verdict = iota
	admitWithoutKey
	refuseHistory
	refuseOwner
	refuseEtcdFiles
	refuseKeyring
	refuseStrayKeyring
	refuseKeyWithoutCluster
	refuseKey
)

// decide returns the verdict of the first case that applies.
func decide(f facts) verdict {
	member := f.disk == diskOwn || (f.registered && f.disk != diskOther)
	switch {
	// A history without records is exempt: an elector may have created it in an emptied bucket, and the nodes must be
	// running to rebuild that bucket.
	case f.disk == diskOther && f.records:
		return refuseHistory
	// An interrupted rebuild also leaves a lone snapshot, but its nodes are registered.
	case f.disk == diskUnnamed && f.seeded && !member:
		return refuseHistory
	case f.otherOwner:
		return refuseOwner
	case f.etcdFiles && f.disk == diskEmpty && !f.writes:
		return refuseEtcdFiles
	case f.encryption == on: // opening the keyring tests the key, and writes nothing if it is wrong
		return admit
	case f.diskEncrypted && f.disk != diskOwn && (f.cluster || f.records):
		return refuseKeyring
	// cluster.json is marked before a keyring starts to encrypt. So unless the bucket was rolled back, the disk's
	// keyring comes from another bucket.
	case f.diskEncrypted && f.disk == diskOwn && f.encryption == off && !f.rolledBack:
		return refuseStrayKeyring
	case !f.hasKey:
		return admit
	case !f.node && f.cluster && f.encryption == off:
		return admitWithoutKey
	// The new keyring would encrypt immediately, and the node would later bring it to its own, unencrypted cluster.
	case f.disk == diskUnnamed && !f.diskEncrypted && !f.cluster:
		return refuseKeyWithoutCluster
	case f.node && f.cluster && !member && f.encryption != requested:
		return refuseKey
	}
	return admit
}
