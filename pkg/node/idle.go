package node

// duties are what a node does while no client is connected.
type duties struct {
	others    bool // in the cluster
	ready     Readiness
	primary   bool
	unflushed int64 // revisions that aren't in the object log
	leases    bool  // some haven't ended
}

// KeepAwakeReason says what would be missed if this node stopped until the next client comes; empty: nothing.
func (n *Node) KeepAwakeReason() string {
	d := duties{others: !n.alone(), ready: n.Readiness()}
	if r, _ := n.state.current(); r != nil {
		d.primary, d.unflushed, d.leases = true, r.Unflushed().Revisions, r.HoldsLeases()
	}
	return keepAwakeReason(d)
}

// keepAwakeReason is the rule. Leases keep a node, because each start gives them their whole TTL again: in a cluster that is
// used for minutes a day, what has an hour to live would never end.
func keepAwakeReason(d duties) string {
	switch {
	case d.others:
		return "the cluster has other nodes"
	case !d.ready.OK():
		return d.ready.Reason
	case !d.primary:
		return "it isn't the Primary yet"
	case d.unflushed > 0:
		return "not everything is in the bucket yet"
	case d.leases:
		return "there are leases that haven't ended"
	}
	return ""
}
