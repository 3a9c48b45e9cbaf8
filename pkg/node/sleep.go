package node

// duties describes the work that a node has even without clients.
type duties struct {
	others    bool // the cluster has other nodes
	ready     Readiness
	primary   bool
	unflushed int64 // revisions that aren't in the object log
	leases    bool  // some leases are active
}

// KeepAwakeReason returns the reason why the node must keep running without clients, or "" if it may sleep.
func (n *Node) KeepAwakeReason() string {
	d := duties{others: !n.alone(), ready: n.Readiness()}
	if r, _ := n.state.current(); r != nil {
		d.primary, d.unflushed, d.leases = true, r.Unflushed().Revisions, r.HoldsLeases()
	}
	return keepAwakeReason(d)
}

// keepAwakeReason implements KeepAwakeReason. Active leases keep a node awake because each start resets their TTL: in a
// cluster that is used for minutes a day, a one-hour lease would never expire.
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
