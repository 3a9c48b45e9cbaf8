package clusterview

import (
	"maps"
	"net"
	"net/url"
	"slices"
)

// SharedAddress is a URL that several nodes advertise.
type SharedAddress struct {
	Flag       string // the setting that names it
	URL        string // empty: not to be shown
	Nodes      []string
	OneMachine bool // it is known to lead to a single machine, and so is no load balancer
}

// PeerFlag is the Flag of a peer address.
const PeerFlag = "advertise-peer"

func sharedAddresses(nodes []Node) []SharedAddress {
	// A node that doesn't answer may have left its address to a successor.
	running := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.State == nil })
	return slices.Concat(
		shared(PeerFlag, nodes, func(n Node) []string { return n.PeerURLs }),
		shared("advertise-client", running, func(n Node) []string { return n.ClientURLs }),
		shared("advertise-client-urls", running, func(n Node) []string { return n.ListenerURLs }))
}

func shared(flag string, nodes []Node, urlsOf func(Node) []string) (out []SharedAddress) {
	users, machines := map[string][]string{}, map[string]bool{}
	for _, n := range nodes {
		for _, u := range urlsOf(n) {
			users[u] = slices.Compact(append(users[u], n.NodeID))
		}
		for _, u := range n.PeerURLs {
			machines[hostOf(u)] = true
		}
	}
	for _, u := range slices.Sorted(maps.Keys(users)) {
		host := hostOf(u)
		// By default every node advertises loopback, for the clients on its own machine.
		local := host == "" || host == "localhost" || net.ParseIP(host).IsLoopback()
		if len(users[u]) > 1 && (machines[host] || !local) {
			out = append(out, SharedAddress{flag, u, users[u], machines[host] || net.ParseIP(host).IsUnspecified()})
		}
	}
	return out
}

// hostOf returns "" for a Unix socket.
func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return ""
	}
	return u.Hostname()
}
