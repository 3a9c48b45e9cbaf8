package config

import (
	"crypto/tls"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/identity"
)

func TestListenersAreResolved(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	good := goodEnv(t, identity.RolePeer)
	for _, c := range []struct{ listen, advertise, exposed string }{
		{"", "", ""},
		{"None", "", ""},
		{"http://127.0.0.1:2379", "http://127.0.0.1:2379", ""},
		{"HTTP://localhost:02379/, http://[::1]:2379,", "http://localhost:2379,http://[::1]:2379", ""},
		{"unix:///run/netsy.sock", "unix:///run/netsy.sock", ""},
		{"http://127.0.0.1:2379,unix://a:1,http://10.0.0.1:2379", "http://10.0.0.1:2379", "http://10.0.0.1:2379"},
		{"http://0.0.0.0:2379", "http://" + host + ":2379", "http://0.0.0.0:2379"},
		{"http://:2379", "http://" + host + ":2379", "http://:2379"},
		{"https://10.0.0.1:2379", "https://10.0.0.1:2379", ""},
		{"https://10.0.0.1:2379,http://10.0.0.1:2379", "https://10.0.0.1:2379", "http://10.0.0.1:2379"},
	} {
		e := good.with("listen-client-urls", c.listen, "listen-metrics-urls", "http://0.0.0.0:9100")
		if strings.Contains(c.listen, "https") {
			e["auto-tls"] = "yes"
		}
		p, err := Resolve(NodeProgram, e.get)
		if err != nil {
			t.Errorf("%q: %v", c.listen, err)
			continue
		}
		warned := slices.ContainsFunc(p.Warnings, func(w Problem) bool { return strings.Contains(w.Message, "plain text") })
		exposed := strings.Join(p.Listeners.Exposed(), ",")
		if p.Listeners.AdvertiseURLs != c.advertise || exposed != c.exposed || warned != (c.exposed != "") {
			t.Errorf("%q: advertises %q, exposes %q, warns: %v", c.listen, p.Listeners.AdvertiseURLs, exposed, warned)
		}
	}
}

func TestAdvertisesBothSchemes(t *testing.T) {
	for urls, want := range map[string]bool{"": false, "http://a:1,unix://b": false, "https://a:1": false, "http://a:1,https://a:2": true} {
		if got := (&Listeners{AdvertiseURLs: urls}).AdvertisesBothSchemes(); got != want {
			t.Errorf("%q: got %v", urls, got)
		}
	}
}

func TestListenersAreRefused(t *testing.T) {
	ca := testutil.ForeignCA(t, "etcd-ca")
	server := ca.Issue(t, "server")
	plain := goodEnv(t, identity.RolePeer).with("listen-client-urls", "http://127.0.0.1:2379")
	secure := plain.with("listen-client-urls", "https://127.0.0.1:2379", "cert-file", server.CertFile, "key-file", server.KeyFile)
	for says, e := range map[string]env{
		"URLs that begin with":                        plain.with("listen-client-urls", "127.0.0.1:2379"),
		"a host, a port and no path":                  plain.with("listen-client-urls", "http://127.0.0.1"),
		`(got "http://a:1/v3")`:                       plain.with("advertise-client-urls", "http://a:1/v3"),
		"a path of 1 to 107 bytes":                    plain.with("listen-client-urls", "unix://"+strings.Repeat("x", 108)),
		"an address of NETSY_BIND_PEER":               plain.with("listen-metrics-urls", "http://127.0.0.1:2381"),
		"an address of NETSY_LISTEN_CLIENT_URLS":      plain.with("listen-client-http-urls", "http://0.0.0.0:2379"),
		"unix://a overlaps":                           plain.with("listen-client-urls", "unix://a", "listen-metrics-urls", "unix://a"),
		"must be given, because":                      plain.with("listen-client-urls", "http://127.0.0.1:0"),
		"but the node has none":                       plain.with("listen-client-urls", "", "advertise-client-urls", "http://a:1"),
		"would not wake the node":                     plain.with("sleep-after", "1m"),
		"(--client-cert-auth): would protect nothing": plain.with("client-cert-auth", "true"),
		"(--trusted-ca-file): would protect nothing":  plain.with("trusted-ca-file", ca.CertFile),
		"(--client-cert-auth): must be one of":        secure.with("client-cert-auth", "maybe"),
		"(--client-cert-auth): needs --trusted":       secure.with("client-cert-auth", "true"),
		"(--client-crl-file): needs --trusted":        secure.with("client-crl-file", "crl"),
		"allowed-hostname): needs --trusted":          secure.with("client-cert-allowed-hostname", "a"),
		"(--cert-file): is required":                  secure.with("cert-file", "", "key-file", ""),
		"(--ca-key-file): would protect nothing":      plain.with("ca-key-file", ca.KeyFile),
		"(--ca-key-file): needs --trusted":            secure.with("cert-file", "", "key-file", "", "ca-key-file", ca.KeyFile),
		"(--ca-key-file): /nowhere: no such file":     secure.with("cert-file", "", "key-file", "", "ca-key-file", "/nowhere", "trusted-ca-file", ca.CertFile),
		"(--key-file): is required":                   secure.with("key-file", ""),
		"(--trusted-ca-file): /nowhere: no such file": secure.with("trusted-ca-file", "/nowhere"),
		"must be TLS1.2 or TLS1.3":                    secure.with("tls-min-version", "TLS1.1"),
		"must not be below":                           secure.with("tls-min-version", "TLS1.3", "tls-max-version", "TLS1.2"),
		"IANA names":                                  secure.with("cipher-suites", "ECDHE-RSA-AES128-GCM-SHA256"),
		"can't be chosen for TLS 1.3":                 secure.with("cipher-suites", "TLS_AES_128_GCM_SHA256", "tls-min-version", "tls1.3"),
	} {
		if _, err := Resolve(NodeProgram, e.get); err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "problems") {
			t.Errorf("got %v, want one problem that says %q", err, says)
		}
	}
}

// As in etcd, a boolean flag needs no value.
func TestListenerFlags(t *testing.T) {
	ca := testutil.ForeignCA(t, "etcd-ca")
	server := ca.Issue(t, "server")
	for flag, v := range goodEnv(t, identity.RolePeer) {
		t.Setenv(settingOf(flag).env, v)
	}
	var p *Process
	app := &cli.App{Flags: Flags(NodeProgram), Action: func(c *cli.Context) (err error) {
		p, err = FromFlags(NodeProgram, c)
		return err
	}}
	err := app.Run([]string{
		"netsy-node", "--client-cert-auth", "--listen-client-urls=https://localhost:2379", "--trusted-ca-file", ca.CertFile,
		"--cert-file", server.CertFile, "--key-file", server.KeyFile, "--client-cert-allowed-hostname", "a, b",
		"--tls-max-version", "TLS1.2", "--cipher-suites", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
	})
	if err != nil {
		t.Fatal(err)
	}
	got, secure := p.Listeners.TLS()
	want := identity.ListenerTLSOptions{
		CertFile: server.CertFile, KeyFile: server.KeyFile, Hosts: got.Hosts, CAFile: ca.CertFile,
		AllowedHosts: []string{"a", "b"}, CommonNames: true, MaxVersion: tls.VersionTLS12,
		Ciphers: identity.Ciphers{MinVersion: tls.VersionTLS12, Suites: []uint16{tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256}},
	}
	if !secure || !reflect.DeepEqual(got, want) || p.Listeners.Gateway != "true" {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

// FuzzEndpoint checks that an endpoint round-trips through its URL.
func FuzzEndpoint(f *testing.F) {
	for _, seed := range []string{"http://127.0.0.1:2379", "HTTPS://[::1]:01/", "unixs://a:1", "unix:///a", "http://:0"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e, err := parseEndpoint(text)
		if err != nil {
			return
		}
		if again, err := parseEndpoint(e.url()); err != nil || again != e {
			t.Errorf("%q is %+v, and its URL is %+v, %v", text, e, again, err)
		}
	})
}
