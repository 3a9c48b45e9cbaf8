package config

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/netsy-io/netsy/pkg/base/flags"
)

// Program identifies one of Netsy's programs. Values are bits that can be combined into a set.
type Program int

const (
	NodeProgram Program = 1 << iota
	ElectorProgram
	CompactorProgram
	CtlProgram // netsyctl, which has variables but no Process

	allPrograms = NodeProgram | ElectorProgram | CompactorProgram
	overTLS     = NodeProgram | ElectorProgram
)

func (p Program) String() string {
	switch p {
	case NodeProgram:
		return "netsy-node"
	case ElectorProgram:
		return "netsy-elector"
	case CompactorProgram:
		return "netsy-compactor"
	case CtlProgram:
		return "netsyctl"
	}
	return "netsy"
}

// setting describes a per-process setting, which has both an environment variable and a flag.
type setting struct {
	flag     string
	env      string
	def      string
	defOf    map[Program]string // instead of def, if each program has its own
	defText  string             // describes the default if def is empty
	doc      string
	required Program // the programs that require the setting
	advice   string  // advice for when a required setting is missing
	programs Program
	isSwitch bool // its flag needs no value
	at       func(*Process) *string

	// canonical normalizes a value that has several spellings. It returns an invalid value unchanged, for validation to
	// reject.
	canonical func(string) string
}

func (s *setting) defaultFor(program Program) string { return cmp.Or(s.defOf[program], s.def) }

func canonicalBool(v string) string {
	if b, err := flags.Bool(v); err == nil {
		return strconv.FormatBool(b)
	}
	return v
}

// canonicalAddress removes the leading zeros of a port, since addresses are compared as text.
func canonicalAddress(v string) string {
	host, port, _ := net.SplitHostPort(v)
	if n, err := strconv.ParseUint(port, 10, 16); err == nil {
		return net.JoinHostPort(host, strconv.FormatUint(n, 10))
	}
	return v
}

func (s *setting) label() string { return s.env + " (--" + s.flag + ")" }

// settings lists all per-process settings, in the order of the reference.
var settings = slices.Concat(processSettings, backupSettings, lossSettings, encryptionSettings, listenerSettings)

var processSettings = []setting{
	{flag: "bucket", env: "NETSY_BUCKET", programs: allPrograms, at: func(p *Process) *string { return &p.Bucket },
		doc: "The cluster's bucket: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azblob://CONTAINER/PREFIX or a directory; for a compatible server add ?endpoint=URL. With it no other setting is required."},
	{flag: "config", env: "NETSY_CONFIG", required: allPrograms, advice: "set it to your cluster file (template: netsyctl config sample), or name only the bucket: --bucket s3://BUCKET/PREFIX", programs: allPrograms, at: func(p *Process) *string { return &p.ConfigFile },
		doc: "The cluster file, the same for every process of a cluster. With NETSY_BUCKET it is optional: the process follows the settings that the bucket records."},
	{flag: "credentials-dir", env: "NETSY_CREDENTIALS_DIR", defText: "the usual places of the provider", programs: allPrograms, at: func(p *Process) *string { return &p.CredentialsDir },
		doc: "A directory with the bucket's credentials, in files named after the variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. They are reloaded when they change."},
	{flag: "node-id", env: "NETSY_NODE_ID", required: overTLS, advice: "set it to this process's name, the one in its certificate, such as node-1", defText: "host name", programs: allPrograms, at: func(p *Process) *string { return &p.NodeID },
		doc: "This process's name, as in its certificate: lowercase letters, digits, single hyphens, at most 32. A node's id is permanent. A compactor's is only informational."},
	{flag: "data-dir", env: "NETSY_DATA_DIR", def: "/var/lib/netsy", programs: NodeProgram, at: func(p *Process) *string { return &p.DataDir },
		doc: "The node's copy of the data, for one process at a time. It can be deleted after the node exits with status 0."},
	{flag: "value-cache-mb", env: "NETSY_VALUE_CACHE_MB", defText: "1/16 of the memory", programs: NodeProgram, at: func(p *Process) *string { return &p.ValueCacheMB },
		doc: "MiB of memory for values of live keys, up to 1048576, or 0 for no limit; the process may take twice as much. Other values are read from disk. The default follows the lowest of the machine's memory, the container's limit and GOMEMLIMIT."},
	{flag: "answer-budget-mb", env: "NETSY_ANSWER_BUDGET_MB", defText: "1/8 of the memory", programs: NodeProgram, at: func(p *Process) *string { return &p.AnswerBudgetMB },
		doc: "MiB of memory for large responses in flight, up to 1048576, or 0 for no limit. Long lists get a quarter of it, and are queued beyond that."},
	{flag: "warning-unary-request-duration", env: "NETSY_WARNING_UNARY_REQUEST_DURATION", def: "0", programs: NodeProgram, at: func(p *Process) *string { return &p.SlowRequestAfter },
		doc: "Requests that take this long are logged, such as 500ms. 0 means 300ms, or up to 1s for a request that waits for the Primary."},
	{flag: "bind-client", env: "NETSY_BIND_CLIENT", def: ":2378", programs: NodeProgram, at: func(p *Process) *string { return &p.BindClient },
		canonical: canonicalAddress, doc: "The cluster's own client port, for netsyctl and for clients with a certificate of the cluster's CA. Other etcd clients use NETSY_LISTEN_CLIENT_URLS."},
	{flag: "advertise-client", env: "NETSY_ADVERTISE_CLIENT", defText: "host name, port of NETSY_BIND_CLIENT", programs: NodeProgram, at: func(p *Process) *string { return &p.AdvertiseClient },
		canonical: canonicalAddress, doc: "host:port at which others reach NETSY_BIND_CLIENT. A second node with the same id and other addresses is refused."},
	{flag: "sleep-after", env: "NETSY_SLEEP_AFTER", def: "0", programs: NodeProgram, at: func(p *Process) *string { return &p.SleepAfter },
		doc: "How long a single node runs without clients before it stops, such as 15m. The service manager starts it on the next connection. 0 disables this."},
	{flag: "bind-peer", env: "NETSY_BIND_PEER", def: ":2381", programs: NodeProgram, at: func(p *Process) *string { return &p.BindPeer },
		canonical: canonicalAddress, doc: "Where the elector and other nodes connect."},
	{flag: "advertise-peer", env: "NETSY_ADVERTISE_PEER", defText: "host name, port of NETSY_BIND_PEER", programs: NodeProgram, at: func(p *Process) *string { return &p.AdvertisePeer },
		canonical: canonicalAddress, doc: "host:port at which others reach NETSY_BIND_PEER."},
	{flag: "bind-election", env: "NETSY_BIND_ELECTION", def: ":8443", programs: overTLS, at: func(p *Process) *string { return &p.BindElection },
		canonical: canonicalAddress, doc: "Where nodes, other electors and netsyctl connect to the elector; on a node only with --with-elector."},
	{flag: "advertise-election", env: "NETSY_ADVERTISE_ELECTION", defText: "host name, port of NETSY_BIND_ELECTION", programs: overTLS, at: func(p *Process) *string { return &p.AdvertiseElection },
		canonical: canonicalAddress, doc: "host:port at which others reach NETSY_BIND_ELECTION."},
	{flag: "bind-health", env: "NETSY_BIND_HEALTH", programs: allPrograms, at: func(p *Process) *string { return &p.BindHealth },
		defOf:     map[Program]string{NodeProgram: ":8080", ElectorProgram: ":8081", CompactorProgram: ":8083"},
		defText:   "node :8080, elector :8081, copier :8082, compactor and follower :8083",
		canonical: canonicalAddress, doc: "Plain HTTP: /healthz, /readyz, /metrics and, on nodes and electors, the status page at /status."},
	{flag: "status-page", env: "NETSY_STATUS_PAGE", def: "true", programs: allPrograms, at: func(p *Process) *string { return &p.StatusPage },
		canonical: canonicalBool, doc: "true or false: whether to serve the status page. A compactor has one only with --follow-etcd."},
	{flag: "enable-pprof", env: "NETSY_ENABLE_PPROF", def: "false", isSwitch: true, programs: allPrograms, at: func(p *Process) *string { return &p.EnablePprof },
		canonical: canonicalBool, doc: "true or false: whether the health port serves Go's profiles at /debug/pprof/, to anyone who can reach it."},
	{flag: "tls-ca", env: "NETSY_TLS_CA", required: overTLS, advice: "set it to the CA's certificate (to make one: netsyctl cert ca --help)", programs: overTLS, at: func(p *Process) *string { return &p.TLS.CA },
		doc: "The file of trusted CA certificates, in PEM or DER."},
	{flag: "tls-cert", env: "NETSY_TLS_CERT", required: overTLS, advice: "set it to this process's certificate (to make one: netsyctl cert --help)", programs: overTLS, at: func(p *Process) *string { return &p.TLS.Cert },
		doc: "This process's certificate file, with the URI SAN netsy://{cluster_id}/peer/{node_id} (elector: …/elector/{node_id})."},
	{flag: "tls-key", env: "NETSY_TLS_KEY", required: overTLS, advice: "set it to the key of this process's certificate", programs: overTLS, at: func(p *Process) *string { return &p.TLS.Key },
		doc: "The unencrypted key file for the certificate."},
	{flag: "log-level", env: "NETSY_LOG_LEVEL", def: "info", programs: allPrograms, at: func(p *Process) *string { return &p.LogLevel },
		canonical: flags.Word, doc: "trace, debug, info, warn or error."},
	{flag: "log-format", env: "NETSY_LOG_FORMAT", def: "text", programs: allPrograms, at: func(p *Process) *string { return &p.LogFormat },
		canonical: flags.Word, doc: "text or json."},
}
