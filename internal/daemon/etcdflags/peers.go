package etcdflags

import (
	"cmp"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/config"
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

	// The node's own elector connects to this address too. So where no other machine can, or needs to, connect, it is
	// the local one: the advertised name may not resolve here.
	reach := listen
	switch alone := t.Membership.NoOthers != ""; {
	case alone && isWildcard(&listen):
		reach.Host = net.JoinHostPort("localhost", listen.Port())
	case alone || isLoopback(&listen):
	case len(advertised) > 0 && advertised[0].Port() != "0" && !isWildcard(advertised[0]):
		reach = *advertised[0]
	case isWildcard(&listen):
		host, _ := os.Hostname() // without one, package config asks for the address
		reach.Host = net.JoinHostPort(host, listen.Port())
	}
	t.byDefault("advertise-peer", reach.Host)

	if len(advertised) == 0 {
		advertised = []*url.URL{&reach}
	}
	for _, u := range advertised {
		t.Membership.PeerURLs = append(t.Membership.PeerURLs, u.String())
	}
}

func (t *translator) peerURLs(name string) []*url.URL {
	var urls []*url.URL
	for _, text := range config.List(t.given[name].text) {
		u, err := url.Parse(strings.TrimSuffix(text, "/"))
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Port() == "" || u.Path != "" || u.User != nil {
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

// freePort replaces the port 0 of an address, because a node must register its port before others can connect.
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
