package etcdflags

import "strings"

// treatment defines how an etcd setting is handled.
type treatment int

const (
	mapped  treatment = iota // takes effect, or its purpose is achieved as the note describes
	ignored                  // has no effect, which is logged
	refused                  // the node doesn't start
)

// row is a group of etcd settings that are handled the same way.
type row struct {
	// names are flags without their dashes, separated by spaces. A switch, which needs no value, ends in "?".
	names     string
	treatment treatment
	security  bool   // the setting affects access control or transport security, so it is never ignored
	note      string // shown in the docs, in --help, and in the log or error message

	announce bool   // for a mapped setting, log the note because Netsy achieves the purpose differently
	harmless string // for a refused setting, the no-op value that is still accepted, such as "false"
	// apply applies the value of a mapped setting. It is nil if Translate reads the value directly, or the value is
	// irrelevant.
	apply func(t *translator, name, value string) error
}

// The notes that several rows share.
const (
	asInEtcd  = "As in etcd."
	peerTrust = "Peers always use mutual TLS, with keys that they publish in the bucket. So any process with write access to the bucket is a peer, " +
		"and these files are not read."
)

// table lists every flag of etcd 3.4 to 3.7. --help is generated from it.
var table = []row{
	{names: "name", note: "The name in the member list. The node id is made from it at the first start."},
	{names: "data-dir", note: "The node's copy of the data; by default NAME.etcd, or /bitnami/etcd/data if /bitnami/etcd exists. " +
		"It must not hold etcd's files."},
	{names: "config-file", note: "As in etcd: with it, flags and ETCD_ variables have no effect."},
	{names: "listen-client-urls listen-client-http-urls advertise-client-urls listen-metrics-urls enable-grpc-gateway?",
		apply: same, note: asInEtcd},
	{names: "listen-peer-urls", note: "The one port for everything but etcd's clients, with TLS even for http://. " +
		"Of several URLs one is used: the advertised one, or else the first that is not loopback."},
	{names: "initial-advertise-peer-urls", note: "The peer URLs in the member list. Other nodes connect to the first. " +
		"By default those that were last given, or else the listening address."},
	{names: "initial-cluster", note: "Members find each other in NETSY_BUCKET. A new node waits while named members answer, " +
		"and its bucket knows none of them."},
	{names: "initial-cluster-token", note: "A new node with the state new refuses a bucket whose members have another token."},
	{names: "initial-cluster-state", note: "With existing, a new node refuses an empty bucket. With new, it joins the bucket's " +
		"cluster, which netsyctl init creates."},
	{names: "cert-file key-file trusted-ca-file client-cert-auth? auto-tls? client-crl-file client-cert-allowed-hostname " +
		"cipher-suites tls-min-version tls-max-version host-whitelist", security: true, apply: same, note: asInEtcd},
	{names: "cors", security: true, apply: same, note: "As in etcd, but by default no web page may call the node."},
	{names: "peer-cert-file peer-key-file peer-trusted-ca-file peer-client-cert-file peer-client-key-file peer-client-cert-auth? " +
		"peer-auto-tls? peer-skip-client-san-verification? experimental-peer-skip-client-san-verification?",
		security: true, announce: true, note: peerTrust},
	{names: "client-cert-file client-key-file", security: true, announce: true,
		note: "The JSON gateway makes no connection of its own, so it needs no certificate: its callers keep their own identity."},
	{names: "self-signed-cert-validity", security: true, announce: true,
		note: "A self-signed certificate is never stored: its key exists only in the process's memory."},
	{names: "auth-token", security: true, apply: (*translator).authToken,
		note: "With simple and jwt alike, tokens are random, are stored only as hashes, and are valid on every node. " +
			"The ttl of jwt counts from a token's last use. Tokens from other issuers are not accepted."},
	{names: "auth-token-ttl", security: true, apply: (*translator).authTokenTTL,
		note: "Seconds after its last use at which a token expires, at least 5. By default an hour."},
	{names: "bcrypt-cost", security: true, apply: (*translator).bcryptCost, note: asInEtcd},
	{names: "auto-compaction-mode auto-compaction-retention",
		note: "As in etcd. History is compacted every 5 minutes, or twice in a period if that is more often."},
	{names: "quota-backend-bytes", apply: (*translator).quota, note: "The quota. With 0, the default, there is none."},
	{names: "max-request-bytes", apply: (*translator).maxRequestBytes, note: "As in etcd, up to 10 MiB. Higher values are capped."},
	{names: "max-txn-ops", apply: (*translator).maxTxnOps, note: "As in etcd, up to 65536. Higher values are capped."},
	{names: "watch-progress-notify-interval experimental-watch-progress-notify-interval", apply: (*translator).progressInterval,
		note: "As in etcd, but by default 5s."},
	{names: "warning-apply-duration experimental-warning-apply-duration warning-unary-request-duration " +
		"experimental-warning-unary-request-duration", apply: (*translator).slowRequest,
		note: "Requests that take as long as the lowest of these are logged."},
	{names: "max-concurrent-streams", apply: (*translator).maxStreams, note: asInEtcd},
	{names: "grpc-keepalive-min-time grpc-keepalive-interval grpc-keepalive-timeout", apply: (*translator).keepalive, note: asInEtcd},
	{names: "enable-pprof?", apply: (*translator).pprof,
		note: "Profiles are served on the health port, not on the client listeners. Set NETSY_BIND_HEALTH to open that port."},
	{names: "log-level debug?", apply: (*translator).logLevel, note: "As in etcd; panic and fatal count as error."},
	{names: "log-format", apply: (*translator).logFormat, note: "json, or console, which is the default. The fields are Netsy's."},
	{names: "log-outputs", apply: (*translator).logOutputs, note: "stderr, stdout and files. default and systemd/journal mean stderr."},

	{treatment: ignored, note: "Netsy has no Raft.",
		names: "heartbeat-interval election-timeout initial-election-tick-advance? pre-vote? raft-read-timeout raft-write-timeout " +
			"snapshot-count snapshot-catchup-entries experimental-snapshot-catchup-entries max-snapshots max-wals wal-dir " +
			"experimental-wait-cluster-ready-timeout"},
	{treatment: ignored, note: "Members find each other in the bucket, and any number may join at once.",
		names: "strict-reconfig-check? max-learners experimental-max-learners discovery discovery-srv " +
			"discovery-srv-name discovery-token discovery-endpoints discovery-fallback discovery-proxy discovery-dial-timeout " +
			"discovery-request-timeout discovery-keepalive-time discovery-keepalive-timeout"},
	{treatment: ignored, note: "Netsy has no bbolt database. It frees space automatically, without downtime.",
		names: "backend-batch-interval backend-batch-limit backend-bbolt-freelist-type experimental-backend-bbolt-freelist-type " +
			"memory-mlock? experimental-memory-mlock? bootstrap-defrag-threshold-megabytes " +
			"experimental-bootstrap-defrag-threshold-megabytes experimental-stop-grpc-service-on-defrag? compaction-batch-limit " +
			"experimental-compaction-batch-limit compaction-sleep-interval experimental-compaction-sleep-interval " +
			"experimental-txn-mode-write-with-shared-buffer?"},
	{treatment: ignored, note: "Checksums are always checked, and the nodes always compare their copies.",
		names: "experimental-initial-corrupt-check? corrupt-check-time experimental-corrupt-check-time compact-hash-check-time " +
			"experimental-compact-hash-check-time experimental-compact-hash-check-enabled?"},
	{treatment: ignored, note: "Netsy has none of etcd's feature gates and downgrades, and always checkpoints long leases.",
		names: "feature-gates experimental-enable-lease-checkpoint? experimental-enable-lease-checkpoint-persist? " +
			"downgrade-check-time experimental-downgrade-check-time"},
	{treatment: ignored, names: "unsafe-no-fsync?", note: "Every write is made durable."},
	{treatment: ignored, names: "socket-reuse-port? socket-reuse-address?", note: "Listeners always reuse addresses, and never share ports."},
	{treatment: ignored, note: "etcd's v2 API is not served.",
		names: "enable-v2? experimental-enable-v2v3 v2-deprecation proxy-failure-wait proxy-refresh-interval proxy-dial-timeout " +
			"proxy-write-timeout proxy-read-timeout"},
	{treatment: ignored, note: "Netsy has its own log, which it doesn't rotate.",
		names: "logger log-package-levels enable-log-rotation? log-rotation-config-json"},
	{treatment: ignored, note: "Netsy always has the same metrics, and sends no traces.",
		names: "metrics enable-distributed-tracing? distributed-tracing-address distributed-tracing-service-name " +
			"distributed-tracing-instance-id distributed-tracing-sampling-rate experimental-enable-distributed-tracing? " +
			"experimental-distributed-tracing-address experimental-distributed-tracing-service-name " +
			"experimental-distributed-tracing-instance-id experimental-distributed-tracing-sampling-rate"},

	{treatment: refused, security: true, names: "peer-cert-allowed-cn peer-cert-allowed-hostname peer-crl-file",
		note: "Peers don't use etcd's certificates, so this setting would restrict nothing. Remove it, and restrict who may write to the bucket."},
	{treatment: refused, security: true, harmless: "false", note: noDiscovery,
		names: "discovery-cert discovery-key discovery-cacert discovery-user discovery-password discovery-insecure-skip-tls-verify?"},
	{treatment: refused, security: true, harmless: "true", names: "discovery-insecure-transport?", note: noDiscovery},
	{treatment: refused, harmless: "false", names: "force-new-cluster?",
		note: "Remove it. If a cluster has lost too many disks, netsyctl cluster recover lets it continue."},
	{treatment: refused, harmless: "off", names: "proxy", note: "Netsy is not a proxy. Run etcd's own grpc-proxy in front of it."},
}

const noDiscovery = "No discovery service is called. Remove it: members find each other in the bucket."

// setting is one flag of a row.
type setting struct {
	*row
	name     string
	isSwitch bool
}

func (r *row) settings() []setting {
	var all []setting
	for name := range strings.FieldsSeq(r.names) {
		name, isSwitch := strings.CutSuffix(name, "?")
		all = append(all, setting{r, name, isSwitch})
	}
	return all
}

// settings returns all flags, in the order of the table.
func settings() []setting {
	var all []setting
	for i := range table {
		all = append(all, table[i].settings()...)
	}
	return all
}

// variable returns the environment variable of a flag.
func variable(prefix, name string) string {
	return prefix + "_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}
