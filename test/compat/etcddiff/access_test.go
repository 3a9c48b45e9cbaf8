//go:build linux

package etcddiff

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/cluster"
)

// A caller presents a certificate with a common name, the token of a user, both, or neither.
type caller struct{ cert, token string }

// accessTable lists the listeners and callers with which TestSameAccess tries every RPC. put is the expected result of
// a gRPC Put to joe's key with auth enabled. It ensures that the servers don't agree merely by rejecting everyone.
var accessTable = []struct {
	clients clientTLS
	scheme  string
	caller
	put string
}{
	{commonNames, "http", caller{}, noUser},
	{commonNames, "http", caller{token: "root"}, ok},
	{commonNames, "http", caller{token: "joe"}, ok},
	{commonNames, "http", caller{token: "ann"}, denied},
	{commonNames, "http", caller{token: "forged"}, badToken},
	{commonNames, "unix", caller{}, noUser},
	{commonNames, "unix", caller{token: "joe"}, ok},

	{commonNames, "https", caller{}, noConnection},
	{commonNames, "https", caller{token: "root"}, noConnection},
	{commonNames, "https", caller{cert: "root of another CA"}, noConnection},
	{commonNames, "https", caller{cert: "root"}, ok},
	{commonNames, "https", caller{cert: "joe"}, ok},
	{commonNames, "https", caller{cert: "ann"}, denied},
	{commonNames, "https", caller{cert: "kube-apiserver-etcd-client"}, denied}, // there is no such user
	{commonNames, "https", caller{cert: "root", token: "ann"}, denied},
	{commonNames, "https", caller{cert: "root", token: "forged"}, badToken},
	{commonNames, "https", caller{cert: "no name"}, denied},
	{commonNames, "https", caller{cert: "no name", token: "joe"}, ok},
	{commonNames, "unixs", caller{}, noConnection},
	{commonNames, "unixs", caller{cert: "root"}, ok},

	{certificates, "https", caller{token: "root"}, noConnection},
	{certificates, "https", caller{cert: "root"}, noUser},
	{certificates, "https", caller{cert: "root", token: "joe"}, ok},

	{serverOnly, "https", caller{}, noUser},
	{serverOnly, "https", caller{cert: "root"}, noUser},
	{serverOnly, "https", caller{token: "joe"}, ok},
	{serverOnly, "unixs", caller{token: "ann"}, denied},
}

const (
	ok           = "ok"
	noConnection = "no connection"
	noUser       = "etcdserver: user name is empty"
	denied       = "etcdserver: permission denied"
	badToken     = "etcdserver: invalid auth token"
	nameRefused  = "CommonName of client sending a request against gateway will be ignored and not used as expected"
)

// refusals lists the outcomes that mean access was denied.
var refusals = []string{noConnection, noUser, denied, badToken, nameRefused, rpctypes.ErrUserNotFound.Error()}

// accessRequests has a request for each RPC that takes one. A request that is allowed fails, or changes nothing that
// a later one would notice. "L2pvZS9r" is /joe/k, "L2pvZS9s" is /joe/l, and "L2pvZS9l" is /joe/e.
var accessRequests = map[string]string{
	"Range": `{"key":"L2pvZS9r"}`, "Put": `{"key":"L2pvZS9r"}`, "DeleteRange": `{"key":"L2pvZS9r"}`,
	"Txn":     `{"success":[{"request_put":{"key":"L2pvZS9r"}}]}`,
	"Compact": `{"revision":1000000}`, "Watch": `{"create_request":{"key":"L2pvZS9r"}}`,

	"LeaseGrant": `{"ID":42,"TTL":3600}`, "LeaseRevoke": `{"ID":7}`, "LeaseKeepAlive": `{"ID":42}`, "LeaseTimeToLive": `{"ID":42,"keys":true}`,

	"MemberAdd": `{"peerURLs":["http://127.0.0.1:1"],"isLearner":true}`, "MemberRemove": `{"ID":7}`, "MemberPromote": `{"ID":7}`,
	"MemberUpdate": `{"ID":7,"peerURLs":["http://127.0.0.1:1"]}`, "MoveLeader": `{"targetID":7}`, "Downgrade": `{"version":"1.0"}`,

	"Authenticate": `{"name":"nobody"}`, "UserAdd": `{"name":"joe","options":{"no_password":true}}`,
	"UserGet": `{"name":"joe"}`, "UserDelete": `{"name":"nobody"}`, "UserChangePassword": `{"name":"nobody"}`,
	"UserGrantRole": `{"user":"joe","role":"none"}`, "UserRevokeRole": `{"name":"joe","role":"none"}`,
	"RoleAdd": `{"name":"joe"}`, "RoleGet": `{"role":"joe"}`, "RoleDelete": `{"role":"none"}`,
	"RoleGrantPermission": `{"name":"none","perm":{"key":"L2pvZS9r"}}`, "RoleRevokePermission": `{"role":"none","key":"L2pvZS9r"}`,

	"Lock": `{"name":"L2pvZS9s","lease":42}`, "Unlock": `{"key":"L2pvZS9r"}`, "Campaign": `{"name":"L2pvZS9l","lease":42}`,
	"Leader": `{"name":"L2pvZS9l"}`, "Observe": `{"name":"L2pvZS9l"}`,
	"Proclaim": `{"leader":{"name":"L2pvZS9l","key":"L2pvZS9r","rev":1}}`, "Resign": `{"leader":{"name":"L2pvZS9l","key":"L2pvZS9r","rev":1}}`,
}

// ownAnswers are the RPCs of which only the refusals are compared: Netsy's members aren't etcd's.
var ownAnswers = []string{"MemberAdd", "MemberRemove", "MemberPromote", "MemberUpdate", "MoveLeader", "Downgrade"}

// TestSameAccess sends every RPC, by gRPC and by the gateway, from each caller to each kind of listener: of etcd, of a
// replica, and of the Primary. It does so while Auth is off, and while it is on.
func TestSameAccess(t *testing.T) {
	t.Parallel()
	ca := testutil.ForeignCA(t, "etcd-ca")
	certs := map[string]*testutil.Cert{
		"no name": ca.Issue(t, ""), "root of another CA": testutil.ForeignCA(t, "other-ca").Issue(t, "root"),
	}
	for _, name := range []string{"root", "joe", "ann", "kube-apiserver-etcd-client"} {
		certs[name] = ca.Issue(t, name)
	}

	c := cluster.New(t, cluster.WithCA(), cluster.EtcdAPI(), cluster.Electors(1))
	primary := addNode(t, c, "primary", ca, commonNames)
	c.StartAll()
	c.AwaitReady()
	etcds, nodes := map[clientTLS]*listening{}, map[clientTLS][]*listening{commonNames: {primary}}
	for _, clients := range []clientTLS{commonNames, certificates, serverOnly} {
		replica := addNode(t, c, fmt.Sprint("replica-", int(clients)), ca, clients)
		replica.member.Start()
		etcds[clients], nodes[clients] = startListeningEtcd(t, ca, clients), append(nodes[clients], replica)
	}
	if c.AwaitReady() != primary.member {
		t.Fatal("the Primary has changed")
	}
	everyCluster := append(slices.Collect(maps.Values(etcds)), primary)

	compare := func(t *testing.T, authOn bool) {
		for _, row := range accessTable {
			// While Auth is off nobody can log in, and all users' certificates are alike.
			if !authOn && (row.token != "" && row.token != "forged" || slices.Contains([]string{"joe", "ann", "no name"}, row.cert)) {
				continue
			}
			t.Run(fmt.Sprintf("%v,%s,%+v", row.clients, row.scheme, row.caller), func(t *testing.T) {
				etcd := etcds[row.clients].dial(t, row.scheme, certs[row.cert], row.token)
				if got := etcd.grpc(t.Context(), rpcNamed("Put"), accessRequests["Put"]); authOn && got != row.put {
					t.Errorf("etcd answers a Put with %q, the table says %q", got, row.put)
				}
				var netsy []*listenerClient
				for _, node := range nodes[row.clients] {
					netsy = append(netsy, node.dial(t, row.scheme, certs[row.cert], row.token))
				}
				compareRPCs(t, etcd, netsy, authOn)
			})
		}
	}

	for _, s := range everyCluster {
		s.prepare(t, "RoleAdd", `{"name":"joe"}`,
			"RoleGrantPermission", `{"name":"joe","perm":{"permType":"READWRITE","key":"L2pvZS8=","range_end":"L2pvZTA="}}`,
			"UserAdd", `{"name":"joe","password":"joe"}`, "UserGrantRole", `{"user":"joe","role":"joe"}`,
			"UserAdd", `{"name":"ann","password":"ann"}`,
			"LeaseGrant", accessRequests["LeaseGrant"], "Campaign", accessRequests["Campaign"])
	}
	t.Run("Auth is off", func(t *testing.T) { compare(t, false) }) // and without the user root it can't be turned on

	for _, s := range everyCluster {
		s.prepare(t, "UserAdd", `{"name":"root","password":"root"}`, "UserGrantRole", `{"user":"root","role":"root"}`, "AuthEnable", "{}")
		s.logIn(t, "root", "joe", "ann")
	}
	for _, replicas := range nodes {
		for _, s := range replicas {
			s.tokens = primary.tokens
			s.dial(t, "http", nil, "root").must(t, "Range", accessRequests["Range"]) // now it knows that Auth is on
		}
	}
	t.Run("Auth is on", func(t *testing.T) { compare(t, true) })

	// The users stay in force, although this profile can't change them.
	c.KillAll()
	c.Set("etcd_api", "kubernetes")
	c.StartAll()
	c.AwaitReady()
	t.Run("profile kubernetes", func(t *testing.T) {
		for _, row := range accessTable {
			for _, node := range nodes[row.clients] {
				client := node.dial(t, row.scheme, certs[row.cert], row.token)
				if got := client.grpc(t.Context(), rpcNamed("Txn"), accessRequests["Txn"]); got != row.put {
					t.Errorf("%s, %+v: a write gets %q", node.name, row, got)
				}
				etcd := etcds[row.clients].dial(t, row.scheme, certs[row.cert], row.token)
				for _, name := range []string{"Range", "Watch", "Compact", "Status", "MemberList", "Snapshot"} {
					compareRPC(t, rpcNamed(name), etcd, []*listenerClient{client}, true)
				}
			}
		}
	})
}

func compareRPCs(t *testing.T, etcd *listenerClient, netsy []*listenerClient, authOn bool) {
	isRoot := etcd.grpc(t.Context(), rpcNamed("UserList"), "{}") == ok
	for _, r := range etcdRPCs() {
		if r.name == "RangeStream" {
			continue // etcd 3.6 has none
		}
		if r.name == "AuthDisable" && authOn && isRoot {
			continue // it would succeed
		}
		if compareRPC(t, r, etcd, netsy, authOn) == noConnection {
			return
		}
	}
}

// compareRPC returns etcd's outcome.
func compareRPC(t *testing.T, r rpc, etcd *listenerClient, netsy []*listenerClient, authOn bool) (want string) {
	t.Helper()
	request := accessRequests[r.name]
	if request == "" {
		request = "{}"
	}
	for way, send := range map[string]func(*listenerClient, context.Context, rpc, string) string{
		"gRPC": (*listenerClient).grpc, "the gateway": (*listenerClient).gateway,
	} {
		outcome := func(c *listenerClient) string {
			got := send(c, t.Context(), r, request)
			if r.name == "Observe" && slices.Contains([]string{noUser, denied, badToken}, got) {
				return streamEnded // etcd gives no reason
			}
			if i := slices.IndexFunc(refusals, func(refusal string) bool { return strings.HasSuffix(got, refusal) }); i >= 0 {
				return refusals[i] // a watch has the text within its reason
			}
			if slices.Contains(ownAnswers, r.name) {
				return "let in"
			}
			return got
		}
		want = outcome(etcd)
		for _, node := range netsy {
			if got := outcome(node); got != want {
				t.Errorf("%s by %s: etcd answers %q, %s %q", r.name, way, want, node.name, got)
			}
		}
	}
	return want
}
