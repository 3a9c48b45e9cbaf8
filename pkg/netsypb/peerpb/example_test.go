package peerpb_test

import (
	"context"
	"fmt"
	"log"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// With an admin's certificate, a program can ask a node for its state on the peer port, as "netsyctl status" does.
func Example() {
	certs, err := identity.Open(identity.Options{
		Files: identity.Files{CA: "certs/ca.crt", Cert: "certs/admin.crt", Key: "certs/admin.key"},
	})
	if err != nil {
		log.Fatal(err)
	}
	conn, err := identity.Dial("node-1.example.com:2381", certs.ClientCredentials(identity.ExpectNode("production", "node-1")))
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	state, err := peerpb.NewPeerClient(conn).GetNodeState(context.Background(), &peerpb.GetNodeStateRequest{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(state.NodeId, "has committed revision", state.CommittedRevision)
}
