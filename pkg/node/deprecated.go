package node

// Needed is the name that KeepAwakeReason had in earlier releases.
//
// Deprecated: use KeepAwakeReason.
func (n *Node) Needed() string { return n.KeepAwakeReason() }
