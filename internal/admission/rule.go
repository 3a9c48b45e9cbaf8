package admission

// disk says whose history a data directory holds.
type disk int

const (
	diskEmpty   disk = iota // nobody's, or the process has no data directory
	diskOwn                 // the history that cluster.json names
	diskOther               // another history
	diskUnnamed             // the directory or the bucket names no history, so they can't be compared
)

// encryption says how far a bucket is encrypted.
type encryption int

const (
	off       encryption = iota // it has no keyring
	pending                     // it has a pending keyring that no node uses
	requested                   // it is pending, and a registered node has a key or an operator has confirmed it
	on
)

// facts are what a starting process is, and what it finds.
type facts struct {
	node   bool // it is a node, not an elector or a compactor
	hasKey bool

	disk          disk
	diskEncrypted bool // the data directory has a keyring that encrypts
	otherOwner    bool // it belongs to another node id or cluster id
	etcdFiles     bool // it has etcd's data

	cluster    bool // the bucket has a cluster.json, or a node's registration
	records    bool // it has data files
	unbegun    bool // they are a restore or an import, with which no cluster has begun yet
	wentBack   bool // its cluster.json contradicts the version that the data directory remembers
	knowsName  bool // it has a registration of this node's id, even of a node that has left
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
	refuseKeyAwayFromHome
	refuseKey
)

// decide is the rule. The first case that applies counts.
func decide(f facts) verdict {
	member := f.disk == diskOwn || f.knowsName && f.disk != diskOther
	switch {
	// A history without records may have been begun by an elector in an emptied bucket. The nodes must run to rebuild that.
	case f.disk == diskOther && f.records:
		return refuseHistory
	// An interrupted rebuild also leaves a lone snapshot, but its nodes are registered.
	case f.disk == diskUnnamed && f.unbegun && !member:
		return refuseHistory
	case f.otherOwner:
		return refuseOwner
	case f.etcdFiles && f.disk == diskEmpty && !f.records:
		return refuseEtcdFiles
	case f.encryption == on: // opening the keyring tests the key, and writes nothing if it is wrong
		return admit
	case f.diskEncrypted && f.disk != diskOwn && (f.cluster || f.records):
		return refuseKeyring
	// cluster.json is marked before the keyring encrypts. Unless it went back, this keyring is from another bucket.
	case f.diskEncrypted && f.disk == diskOwn && f.encryption == off && !f.wentBack:
		return refuseStrayKeyring
	case !f.hasKey:
		return admit
	case !f.node && f.cluster && f.encryption == off:
		return admitWithoutKey
	// The new keyring would encrypt at once, and the node would carry it home to its plain cluster.
	case f.disk == diskUnnamed && !f.diskEncrypted && !f.cluster:
		return refuseKeyAwayFromHome
	case f.node && f.cluster && !member && f.encryption != requested:
		return refuseKey
	}
	return admit
}
