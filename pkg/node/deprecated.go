package node

// Needed is the released name of KeepAwakeReason.
//
// Deprecated: use KeepAwakeReason.
func (n *Node) Needed() string { return n.KeepAwakeReason() }
