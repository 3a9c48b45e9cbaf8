// Package admission decides whether a server may work in a bucket, before the server writes anything there. So a
// process with the wrong bucket, data directory or master key harms only itself. DESIGN.md has the rule as a table.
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
	off       encryption = iota // also if there is a pending keyring that no node uses
	requested                   // it is pending, and a registered node has a key or an operator has confirmed it
	on
)

// facts are what a starting process is, and what it finds.
type facts struct {
	node   bool // it is a node, not an elector or a compactor
	hasKey bool

	disk          disk
	diskEncrypted bool // the data directory has a keyring that encrypts

	cluster    bool // the bucket has a cluster.json, or a node's registration
	records    bool // it has data files
	knowsName  bool // it has a registration of this node's id, even of a node that has left
	encryption encryption
}

type verdict int

const (
	admit verdict = iota
	refuseHistory
	refuseKeyring
	refuseKey
)

// decide is the rule. The first case that applies counts.
func decide(f facts) verdict {
	member := f.disk == diskOwn || f.knowsName && f.disk != diskOther
	switch {
	// A history without records may have been begun by an elector in an emptied bucket. The nodes must run to rebuild that.
	case f.disk == diskOther && f.records:
		return refuseHistory
	case f.encryption == on: // opening the keyring tests the key, and writes nothing if it is wrong
		return admit
	case f.diskEncrypted && f.disk != diskOwn && (f.cluster || f.records):
		return refuseKeyring
	case f.node && f.hasKey && f.cluster && !member && f.encryption != requested:
		return refuseKey
	}
	return admit
}
