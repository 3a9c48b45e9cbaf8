package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/netsy-io/netsy/pkg/identity"
)

// Listeners configures the client and metrics listeners that a node opens in addition to its client port. Names and
// values follow etcd: lists are comma-separated, and booleans are "true" or "false". The methods assume that Resolve
// has validated the settings.
type Listeners struct {
	ClientURLs, HTTPURLs, MetricsURLs, AdvertiseURLs string

	CertFile, KeyFile, CAKeyFile, AutoTLS                    string
	TrustedCAFile, ClientCertAuth, CRLFile, AllowedHostnames string
	CipherSuites, MinVersion, MaxVersion                     string

	Gateway, CORS, HostWhitelist string

	// IsDefault is true if the operator hasn't named ClientURLs, and so hasn't invited the machine's other accounts.
	IsDefault bool
}

var listenerSettings = []setting{
	listenerSetting("listen-client-urls", "", "none", func(l *Listeners) *string { return &l.ClientURLs },
		"Client listeners with etcd's access rules: URLs with http://, https://, unix:// or unixs://, separated by commas, or none."),
	listenerSetting("listen-client-http-urls", "", "none", func(l *Listeners) *string { return &l.HTTPURLs },
		"Client listeners for HTTP only. If there are any, those of NETSY_LISTEN_CLIENT_URLS serve gRPC only."),
	listenerSetting("advertise-client-urls", "", "from NETSY_LISTEN_CLIENT_URLS", func(l *Listeners) *string { return &l.AdvertiseURLs },
		"This node's URLs in the member list that client listeners return."),
	listenerSetting("listen-metrics-urls", "", "none", func(l *Listeners) *string { return &l.MetricsURLs },
		"Listeners for /metrics, /livez, /readyz and /health, which answer as etcd's do."),
	listenerSetting("cert-file", "", "no file", func(l *Listeners) *string { return &l.CertFile },
		"The certificate file for listeners with https:// or unixs://, from any CA."),
	listenerSetting("key-file", "", "no file", func(l *Listeners) *string { return &l.KeyFile },
		"The unencrypted key file for that certificate."),
	listenerSetting("ca-key-file", "", "no file", func(l *Listeners) *string { return &l.CAKeyFile },
		"The key of a CA in NETSY_TRUSTED_CA_FILE. Without NETSY_CERT_FILE, the node signs its own certificates with it, for any name that clients dial."),
	listenerSwitch("auto-tls", "false", func(l *Listeners) *string { return &l.AutoTLS },
		"Without NETSY_CERT_FILE or NETSY_CA_KEY_FILE, make a self-signed certificate at each start. Clients can't verify it."),
	listenerSetting("trusted-ca-file", "", "no file", func(l *Listeners) *string { return &l.TrustedCAFile },
		"A file of CA certificates. If it is set, listeners with TLS admit only clients with a certificate from one of them."),
	listenerSwitch("client-cert-auth", "false", func(l *Listeners) *string { return &l.ClientCertAuth },
		"While etcd's Auth is on, the common name of a client's certificate is its user name. Needs NETSY_TRUSTED_CA_FILE."),
	listenerSetting("client-crl-file", "", "no file", func(l *Listeners) *string { return &l.CRLFile },
		"A revocation list (CRL), in PEM or DER. With NETSY_TLS_CA it applies to all of the node's ports."),
	listenerSetting("client-cert-allowed-hostname", "", "any name", func(l *Listeners) *string { return &l.AllowedHostnames },
		"Host names, separated by commas. A client's certificate must be valid for one of them."),
	listenerSetting("cipher-suites", "", "those of Go", func(l *Listeners) *string { return &l.CipherSuites },
		"The cipher suites of TLS 1.2 that clients may use, separated by commas; also on NETSY_BIND_CLIENT."),
	listenerSetting("tls-min-version", "TLS1.2", "", func(l *Listeners) *string { return &l.MinVersion },
		"The minimum TLS version for clients, TLS1.2 or TLS1.3; also on NETSY_BIND_CLIENT."),
	listenerSetting("tls-max-version", "TLS1.3", "", func(l *Listeners) *string { return &l.MaxVersion },
		"The maximum TLS version of the listeners, TLS1.2 or TLS1.3."),
	listenerSwitch("enable-grpc-gateway", "true", func(l *Listeners) *string { return &l.Gateway },
		"Whether client listeners serve the JSON gateway."),
	listenerSetting("cors", "", "no origin", func(l *Listeners) *string { return &l.CORS },
		"The origins whose web pages may call client listeners and the client port, separated by commas, or * for all."),
	listenerSetting("host-whitelist", "*", "", func(l *Listeners) *string { return &l.HostWhitelist },
		"The host names that HTTP requests without TLS may ask for, separated by commas, or * for all."),
}

func listenerSetting(flag, def, defText string, at func(*Listeners) *string, doc string) setting {
	return setting{
		flag: flag, env: "NETSY_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_")), def: def, defText: defText, doc: doc,
		programs: NodeProgram, at: func(p *Process) *string { return at(&p.Listeners) },
	}
}

func listenerSwitch(flag, def string, at func(*Listeners) *string, doc string) setting {
	s := listenerSetting(flag, def, "", at, doc)
	s.isSwitch, s.canonical = true, canonicalBool
	return s
}

// List splits a comma-separated setting.
func List(value string) []string {
	var items []string
	for item := range strings.SplitSeq(value, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// Endpoint is one socket that a node listens on.
type Endpoint struct {
	Flag             string // the flag that configures the endpoint
	Network, Address string // arguments for net.Listen
	Plain, TLS       bool   // both are true if the address is listed with both schemes
}

// Variable returns the environment variable of the setting that names the endpoint.
func (e Endpoint) Variable() string { return settingOf(e.Flag).env }

// Endpoints returns the sockets of all three kinds of listeners.
func (l *Listeners) Endpoints() []Endpoint {
	var all []Endpoint
	for _, flag := range listenFlags {
		list, _ := parseEndpoints(flag, *settingOf(flag).at(&Process{Listeners: *l}))
		all = append(all, list...)
	}
	return all
}

// The settings that name endpoints.
const (
	ListenClientFlag  = "listen-client-urls"
	ListenHTTPFlag    = "listen-client-http-urls"
	ListenMetricsFlag = "listen-metrics-urls"
)

var listenFlags = []string{ListenClientFlag, ListenHTTPFlag, ListenMetricsFlag}

// Exposed returns the URLs of the plaintext client listeners that other machines can reach.
func (l *Listeners) Exposed() []string {
	var urls []string
	for _, e := range l.Endpoints() {
		if e.Plain && e.Flag != ListenMetricsFlag && !e.local() {
			urls = append(urls, "http://"+e.Address)
		}
	}
	return urls
}

// AdvertisesBothSchemes reports whether some advertised URLs have TLS and others don't.
func (l *Listeners) AdvertisesBothSchemes() bool {
	list, _ := parseEndpoints("", l.AdvertiseURLs)
	return slices.ContainsFunc(list, func(e Endpoint) bool { return e.Plain }) && slices.ContainsFunc(list, func(e Endpoint) bool { return e.TLS })
}

// local reports whether only this machine can connect to the endpoint.
func (e Endpoint) local() bool {
	host, _, _ := net.SplitHostPort(e.Address)
	return e.Network == "unix" || strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// url returns the endpoint's URL, preferring the TLS scheme.
func (e Endpoint) url() string {
	scheme := "http"
	if e.Network == "unix" {
		scheme = "unix"
	}
	if e.TLS {
		scheme += "s"
	}
	return scheme + "://" + e.Address
}

// parseEndpoints parses a list of URLs, merging those with the same address into one Endpoint.
func parseEndpoints(flag, value string) ([]Endpoint, error) {
	if strings.EqualFold(value, "none") {
		return nil, nil
	}
	var list []Endpoint
	for _, text := range List(value) {
		e, err := parseEndpoint(text)
		if err != nil {
			return nil, err
		}
		e.Flag = flag
		i := slices.IndexFunc(list, func(o Endpoint) bool { return o.Network == e.Network && o.Address == e.Address })
		if i < 0 {
			list = append(list, e)
			continue
		}
		list[i].Plain, list[i].TLS = list[i].Plain || e.Plain, list[i].TLS || e.TLS
	}
	return list, nil
}

// CheckTLSURLs returns an error unless value is a list of URLs that all have TLS. The error is phrased to follow the
// name of a flag.
func CheckTLSURLs(value string) error {
	for _, text := range List(value) {
		if e, err := parseEndpoint(text); err != nil {
			return err
		} else if e.Plain {
			return fmt.Errorf("must have URLs that begin with https:// or unixs:// (got %q)", text)
		} else if e.Network != "unix" && strings.ContainsFunc(e.Address, func(r rune) bool { return r > unicode.MaxASCII }) {
			return fmt.Errorf("must have host names that a certificate can hold: write %q in Punycode, as DNS does", text)
		}
	}
	return nil
}

// CheckListenURLs returns the problems that a node with the default ports would find in these client listeners.
func CheckListenURLs(value string) error {
	r := &resolver{program: NodeProgram, process: &Process{}, bad: map[string]bool{}, given: map[string]bool{}}
	r.take(func(flag string) string { return map[string]string{ListenClientFlag: value}[flag] })
	bound := map[string]string{}
	for _, p := range ports {
		if host, port, err := splitBind(*settingOf(p.bind).at(r.process)); err == nil {
			bound[net.JoinHostPort(host, port)] = p.bind
		}
	}
	r.checkEndpoints(ListenClientFlag, bound)
	return r.problems.orNil()
}

// maxSocketPath is the longest name that a Unix socket can have on Linux.
const maxSocketPath = 107

func parseEndpoint(text string) (Endpoint, error) {
	scheme, address, _ := strings.Cut(text, "://")
	scheme = strings.ToLower(scheme)
	e := Endpoint{TLS: scheme == "https" || scheme == "unixs"}
	e.Plain = !e.TLS
	switch scheme {
	case "http", "https":
		e.Network, e.Address = "tcp", canonicalAddress(strings.TrimSuffix(address, "/"))
		if host, _, err := splitBind(e.Address); err != nil || strings.ContainsAny(host, "/ \t@?#") {
			return Endpoint{}, fmt.Errorf("must have URLs with a host, a port and no path, such as %s://127.0.0.1:2379 (got %q)", scheme, text)
		}
	case "unix", "unixs":
		e.Network, e.Address = "unix", address
		if address == "" || len(address) > maxSocketPath {
			return Endpoint{}, fmt.Errorf("must name a socket by a path of 1 to %d bytes, such as %s:///run/netsy/client.sock (got %q)",
				maxSocketPath, scheme, text)
		}
	default:
		return Endpoint{}, fmt.Errorf("must have URLs that begin with http://, https://, unix:// or unixs:// (got %q)", text)
	}
	return e, nil
}

// TLS returns the options of the listeners that have TLS. ok is false if there is no such listener.
func (l *Listeners) TLS() (o identity.ListenerTLSOptions, ok bool) {
	o = identity.ListenerTLSOptions{
		CertFile: l.CertFile, KeyFile: l.KeyFile, CAKeyFile: l.CAKeyFile, Hosts: l.tlsHosts(),
		CAFile: l.TrustedCAFile, CRLFile: l.CRLFile, AllowedHosts: List(l.AllowedHostnames), CommonNames: l.ClientCertAuth == "true",
		Ciphers: l.Ciphers(), MaxVersion: tlsVersions[strings.ToUpper(l.MaxVersion)],
	}
	return o, slices.ContainsFunc(l.Endpoints(), func(e Endpoint) bool { return e.TLS })
}

// tlsHosts returns the hosts of the advertised URLs with https.
func (l *Listeners) tlsHosts() []string {
	var hosts []string
	for _, text := range List(l.AdvertiseURLs) {
		if u, err := url.Parse(text); err == nil && u.Scheme == "https" {
			hosts = append(hosts, u.Hostname())
		}
	}
	return hosts
}

// Ciphers returns the TLS restrictions that apply to all clients, including those on the client port.
func (l *Listeners) Ciphers() identity.Ciphers {
	suites, _ := parseCipherSuites(l.CipherSuites)
	return identity.Ciphers{MinVersion: tlsVersions[strings.ToUpper(l.MinVersion)], Suites: suites}
}

var tlsVersions = map[string]uint16{"TLS1.2": tls.VersionTLS12, "TLS1.3": tls.VersionTLS13}

func parseCipherSuites(value string) ([]uint16, error) {
	known := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())
	var ids []uint16
	for _, name := range List(value) {
		upper := strings.ToUpper(name)
		if strings.HasSuffix(upper, "_CHACHA20_POLY1305") { // Go's former names, which etcd accepts
			upper += "_SHA256"
		}
		i := slices.IndexFunc(known, func(s *tls.CipherSuite) bool { return s.Name == upper })
		if i < 0 {
			return nil, fmt.Errorf("must have cipher suites by their IANA names, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 (got %q)", name)
		}
		ids = append(ids, known[i].ID)
	}
	return ids, nil
}

// checkListeners validates the Listeners settings. Its argument maps each host:port already in use to the flag that
// configured it.
func (r *resolver) checkListeners(bound map[string]string) {
	if r.program&NodeProgram == 0 {
		return
	}
	before := len(r.problems)
	for _, flag := range listenFlags {
		r.checkEndpoints(flag, bound)
	}
	for i := range listenerSettings {
		s := &listenerSettings[i]
		if value := *s.at(r.process); s.isSwitch && !slices.Contains(switches, value) {
			r.add(s.flag, "must be one of %v (got %q)", switches, value)
		}
	}
	r.checkCiphers()
	if len(r.problems) > before {
		return // the checks below would only repeat these problems in other words
	}
	r.advertiseListeners()
	r.checkListenerTLS()
	l := &r.process.Listeners
	if urls := l.Exposed(); len(urls) > 0 {
		r.warn(settingOf(ListenClientFlag).label(), "%s is plain text beyond this machine: the network can read keys, values and "+
			"passwords, and while etcd's Auth is off, anyone who can connect has full access", strings.Join(urls, ", "))
	}
	if len(r.clientEndpoints()) > 0 && r.process.Sleep() > 0 {
		r.add("sleep-after", "can't be used with client listeners, whose clients would not wake the node: set --%s to none", ListenClientFlag)
	}
}

// clientEndpoints returns the endpoints of client listeners.
func (r *resolver) clientEndpoints() []Endpoint {
	return slices.DeleteFunc(r.process.Listeners.Endpoints(), func(e Endpoint) bool { return e.Flag == ListenMetricsFlag })
}

func (r *resolver) checkEndpoints(flag string, bound map[string]string) {
	list, err := parseEndpoints(flag, *settingOf(flag).at(r.process))
	if err != nil {
		r.add(flag, "%v", err)
	}
	for _, e := range list {
		key := e.Address
		if e.Network == "unix" {
			key = "[unix]" + key // the prefix keeps a socket path from colliding with a host:port
		}
		other := bound[key]
		host, port, _ := net.SplitHostPort(e.Address)
		if e.Network == "tcp" {
			other = clash(bound, host, port)
		}
		if other != "" {
			r.add(flag, "%s overlaps with an address of %s: give one of them another port", e.url(), settingOf(other).label())
		}
		bound[key] = flag
	}
}

func (r *resolver) checkCiphers() {
	l := &r.process.Listeners
	lowest, highest := tlsVersions[strings.ToUpper(l.MinVersion)], tlsVersions[strings.ToUpper(l.MaxVersion)]
	if lowest == 0 {
		r.add("tls-min-version", "must be TLS1.2 or TLS1.3 (got %q)", l.MinVersion)
	}
	if highest == 0 {
		r.add("tls-max-version", "must be TLS1.2 or TLS1.3 (got %q)", l.MaxVersion)
	} else if highest < lowest {
		r.add("tls-max-version", "must not be below --tls-min-version, which is %s (got %q)", l.MinVersion, l.MaxVersion)
	}
	if suites, err := parseCipherSuites(l.CipherSuites); err != nil {
		r.add("cipher-suites", "%v", err)
	} else if len(suites) > 0 && lowest == tls.VersionTLS13 {
		r.add("cipher-suites", "can't be chosen for TLS 1.3, and --tls-min-version allows no other: leave one of the two out")
	}
}

// advertiseListeners validates the advertised URLs, or sets their default. The default is the URLs of the client
// listeners that other machines can reach. If all client listeners are local, all of them are advertised.
func (r *resolver) advertiseListeners() {
	const flag = "advertise-client-urls"
	l := &r.process.Listeners
	listening := r.clientEndpoints()
	if l.AdvertiseURLs != "" && len(listening) == 0 {
		r.add(flag, "names client listeners, but the node has none: set --%s too (the client port has --advertise-client)", ListenClientFlag)
	}
	for _, text := range List(l.AdvertiseURLs) {
		if _, err := parseEndpoint(text); err != nil {
			r.add(flag, "%v", err)
		}
	}
	if l.AdvertiseURLs != "" {
		return
	}
	listening = slices.DeleteFunc(listening, func(e Endpoint) bool { return e.Flag != ListenClientFlag })
	if reachable := slices.DeleteFunc(slices.Clone(listening), Endpoint.local); len(reachable) > 0 {
		listening = reachable
	}
	var urls []string
	for _, e := range listening {
		if host, port, _ := net.SplitHostPort(e.Address); e.Network == "tcp" && port == "0" {
			r.add(flag, "must be given, because %s has port 0", settingOf(e.Flag).label())
		} else if e.Network == "tcp" && wildcard(host) {
			name, err := r.hostname()
			if err != nil || name == "" {
				r.add(flag, "must be given, because this machine's host name can't be found: %v", err)
			}
			e.Address = net.JoinHostPort(name, port)
			r.process.guessed = append(r.process.guessed, e.Address)
		}
		urls = append(urls, e.url())
	}
	l.AdvertiseURLs = strings.Join(urls, ",")
}

// checkListenerTLS rejects TLS settings that would have no effect, and loads the TLS files to validate them.
func (r *resolver) checkListenerTLS() {
	l := &r.process.Listeners
	o, secure := l.TLS()
	isSet := func(flag string) bool { v := *settingOf(flag).at(r.process); return v != "" && v != "false" }
	before := len(r.problems)
	for _, flag := range []string{"cert-file", "key-file", "ca-key-file", "auto-tls", "trusted-ca-file", "client-cert-auth", "client-crl-file", "client-cert-allowed-hostname"} {
		protectsOtherPorts := flag == "client-crl-file" && !r.process.TrustsBucket()
		if isSet(flag) && !secure && !protectsOtherPorts {
			r.add(flag, "would protect nothing, because no listener has TLS: name one with https:// in --%s, or leave this out", ListenClientFlag)
		}
	}
	if !secure {
		return
	}
	for _, flag := range []string{"client-cert-auth", "client-crl-file", "client-cert-allowed-hostname"} {
		if isSet(flag) && l.TrustedCAFile == "" {
			r.add(flag, "needs --trusted-ca-file, the CAs whose client certificates are trusted")
		}
	}
	if l.CAKeyFile != "" && l.TrustedCAFile == "" {
		r.add("ca-key-file", "needs --trusted-ca-file, with that CA's certificate")
	}
	makesItsOwn := l.CAKeyFile != "" || l.AutoTLS == "true"
	switch {
	case l.CertFile == "" && (l.KeyFile != "" || !makesItsOwn):
		r.add("cert-file", "is required for a listener with https:// or unixs://: set it to the server's certificate, and --key-file to its key; "+
			"or set neither, and let the node issue its own with --ca-key-file")
	case l.CertFile != "" && l.KeyFile == "":
		r.add("key-file", "is required with --cert-file: set it to that certificate's key")
	}
	if len(r.problems) > before {
		return
	}
	for _, e := range r.clientEndpoints() {
		if e.Plain && l.TrustedCAFile != "" {
			r.warn(settingOf(e.Flag).label(), "%s takes plain text, so clients need no certificate there", e.Address)
		}
	}
	t, err := identity.OpenListenerTLS(o)
	if file := new(identity.FileError); errors.As(err, &file) {
		r.problems = append(r.problems, Problem{Path: labelOf(file.Variable), Message: file.Message(), Delivered: true})
		return
	} else if err != nil {
		r.add("auto-tls", "%v", err)
		return
	}
	for _, host := range l.tlsHosts() {
		if err := t.CheckHost(host); err != nil {
			r.warn(settingOf("cert-file").label(), "clients that connect to %s, which this node advertises, will refuse %s: %v", host, l.CertFile, err)
		}
	}
}
