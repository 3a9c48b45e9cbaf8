package server

import (
	"net/http"

	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/config"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/node/traffic"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/statuspage"
)

// withStatusPage adds the status page to the given handler, if the page is enabled. The two callbacks supply the latest
// cluster state from the elector, and the process's own status. The returned function releases the page's resources.
func (proc *process) withStatusPage(rest http.Handler, p config.Program, known func() *pb.ClusterState, status func() string) (h http.Handler, close func()) {
	if proc.StatusPage != "true" {
		return rest, func() {}
	}
	dialer := peer.Dialer{Source: proc.source, ClusterID: proc.Cluster.ClusterID}
	page := statuspage.New(statuspage.Options{
		ClusterID: proc.Cluster.ClusterID, ClusterName: proc.Cluster.Name(),
		Store: proc.store, Known: known, Role: p.String(), Name: proc.NodeID, Status: status,
		Ask: clusterview.AskBy(dialer), Overview: traffic.Remote{Dialer: dialer}.Overview,
		Source: proc.source, Logger: proc.log.Named("statuspage"),
	})
	return page.Handler(rest), page.Close
}
