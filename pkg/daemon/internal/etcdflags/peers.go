package etcdflags

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// peers chooses the address of the peer port, the address at which others connect to it, and the peer URLs in the
// member list.
func (t *translator) peers() {
	listening, advertised := t.peerURLs("listen-peer-urls"), t.peerURLs("initial-advertise-peer-urls")
	if len(listening) == 0 {
		listening = []*url.URL{{Scheme: "http", Host: "localhost:2380"}}
	}
	listen := *choose(listening, advertised)
	if len(listening) > 1 {
		t.warn(t.given["listen-peer-urls"].source, "has several URLs, and Netsy has one peer port: it listens on %s", listen.Host)
	}
	if listen.Port() == "0" {
		listen.Host = t.freePort(listen.Host)
	}
	t.byDefault("bind-peer", listen.Host)

	// The node's own elector also connects to this address. If no other machine can or needs to connect, use the local
	// address, because the advertised name may not resolve here.
	reach := listen
	switch alone := t.Membership.NoOthers != ""; {
	case alone && isWildcard(&listen):
		reach.Host = net.JoinHostPort("localhost", listen.Port())
	case alone || isLoopback(&listen):
	case len(advertised) > 0 && advertised[0].Port() != "0" && !isWildcard(advertised[0]):
		reach = *advertised[0]
	case isWildcard(&listen):
		host, _ := os.Hostname() // on failure, package config requires an explicit address
		reach.Host = net.JoinHostPort(host, listen.Port())
	}
	if len(t.Initial.Peers) > 0 || t.get("advertise-peer") != "" || isLoopback(&reach) || resolves(reach.Hostname()) {
		t.byDefault("advertise-peer", reach.Host)
	} else { // a single-member etcd never resolves its own name
		t.unresolved = reach.Host
		t.warn("--initial-advertise-peer-urls", "the name %s doesn't resolve, so this machine's address is used", reach.Hostname())
	}

	if len(advertised) == 0 {
		advertised = []*url.URL{&reach}
	}
	for _, u := range advertised {
		t.Membership.PeerURLs = append(t.Membership.PeerURLs, u.String())
	}
}

// lookupTimeout allows for one dead name server, which costs 5 s.
const lookupTimeout = 7 * time.Second

// resolves reports whether host resolves. It is a variable so that tests can avoid DNS.
var resolves = func(host string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	_, err := net.DefaultResolver.LookupHost(ctx, host)
	return err == nil
}

// defaultInitialCluster is etcd's default. etcd takes it for the member itself, whatever that is named.
const defaultInitialCluster = "default=http://localhost:2380"

// initialCluster reads the settings that describe a new member's cluster.
func (t *translator) initialCluster(self string) {
	t.Initial.State = t.initialState()
	if token, ok := t.given["initial-cluster-token"]; ok {
		t.Initial.TokenHash = fmt.Sprintf("%.8x", sha256.Sum256([]byte(token.text)))
		t.Membership.TokenHash = t.Initial.TokenHash
	}
	members := t.given["initial-cluster"].text
	if members == defaultInitialCluster {
		return
	}
	for _, member := range config.List(members) {
		name, text, _ := strings.Cut(member, "=")
		if u, err := url.Parse(withoutIPv4Brackets(text)); err == nil && u.Port() != "" && name != self {
			t.Initial.Peers = append(t.Initial.Peers, admission.Peer{Name: name, Address: u.Host})
		}
	}
}

// initialState combines etcd's setting with Netsy's. etcd's "new" doesn't count: units carry it for ever, so it would
// let a replacement with a mistyped prefix begin a second cluster.
func (t *translator) initialState() admission.InitialState {
	const name = "initial-cluster-state"
	parse := func(source, text string) admission.InitialState {
		state, err := admission.ParseInitialState(flags.Word(text))
		if err != nil {
			t.refuse(source, "%v", err)
		}
		return state
	}
	if etcds := t.given[name]; parse(etcds.source, etcds.text) == admission.StateExisting {
		return admission.StateExisting
	}
	return parse(variable("NETSY", name), t.get(name))
}

func (t *translator) peerURLs(name string) []*url.URL {
	var urls []*url.URL
	for _, text := range config.List(withoutIPv4Brackets(t.given[name].text)) {
		u, err := url.Parse(strings.TrimSuffix(text, "/"))
		if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Port() == "" || u.Path != "" || u.User != nil {
			t.refuse(t.given[name].source, "must have URLs with http:// or https://, a host and a port, such as https://10.0.0.1:2380")
			return nil
		}
		urls = append(urls, u)
	}
	return urls
}

// choose returns the listening URL that is advertised, or else the first that other machines can reach.
func choose(listening, advertised []*url.URL) *url.URL {
	i := slices.IndexFunc(listening, func(u *url.URL) bool { return len(advertised) > 0 && u.Host == advertised[0].Host })
	if i < 0 {
		i = slices.IndexFunc(listening, func(u *url.URL) bool { return !isLoopback(u) })
	}
	return listening[max(i, 0)]
}

// freePort replaces port 0 with a free port, because a node must register its port before others can connect.
func (t *translator) freePort(address string) string {
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.refuse(cmp.Or(t.given["listen-peer-urls"].source, "--listen-peer-urls"), "%v", err)
		return address
	}
	defer l.Close()
	return l.Addr().String()
}

func isLoopback(u *url.URL) bool {
	return strings.EqualFold(u.Hostname(), "localhost") || net.ParseIP(u.Hostname()).IsLoopback()
}

func isWildcard(u *url.URL) bool {
	return u.Hostname() == "" || net.ParseIP(u.Hostname()).IsUnspecified()
}
