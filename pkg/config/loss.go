package config

import "github.com/tailscale/hujson"

var lossSettings = []setting{
	{flag: "accept-quorum-loss-after", env: "NETSY_ACCEPT_QUORUM_LOSS_AFTER", defText: "durability.accept_quorum_loss_after of the cluster file",
		programs: NodeProgram | ElectorProgram, at: func(p *Process) *string { return &p.AcceptQuorumLossAfter },
		doc: "How long the elector waits after a majority of voters is lost, such as 10m. It then accepts the loss of acknowledged writes that only their disks hold. 0 waits for an operator."},
}

// checkLoss validates --accept-quorum-loss-after, which overrides the cluster file.
func (r *resolver) checkLoss() {
	p := r.process
	if p.AcceptQuorumLossAfter == "" || p.Cluster == nil {
		return
	}
	const path = "durability.accept_quorum_loss_after"
	p.Overrides = append(p.Overrides, path)
	if err := findField(path).set(p.Cluster, hujson.String(p.AcceptQuorumLossAfter)); err != nil {
		r.add("accept-quorum-loss-after", "%v", err)
	}
}
