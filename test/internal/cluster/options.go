//go:build linux

package cluster

import "time"

// An Option describes a cluster to [New] or [Start].
type Option func(*options)

type options struct {
	id                          string
	nodes, electors, compactors int
	bucket                      *Bucket
	settings                    []setting
	nodeArgs                    []string
	env                         map[string]string
	proxies                     bool
	withCA                      bool
	encrypted                   bool
	local                       bool
	inDirectory                 bool
	withoutInit                 bool
	unverified                  bool
	certValidity                time.Duration
}

type setting struct {
	name  string
	value any
}

// Nodes adds node-1 to node-n.
func Nodes(n int) Option { return func(o *options) { o.nodes = n } }

// Electors adds elector-1 to elector-n.
func Electors(n int) Option { return func(o *options) { o.electors = n } }

// Compactors adds compactor-1 to compactor-n, which make a pass every second.
func Compactors(n int) Option { return func(o *options) { o.compactors = n } }

// Store puts the cluster into b. The default is an S3 server of its own.
func Store(b *Bucket) Option { return func(o *options) { o.bucket = b } }

// InDirectory puts the cluster into the directory "objects", for a test that handles its files.
func InDirectory() Option { return func(o *options) { o.inDirectory = true } }

// Local turns off the conditions of a cloud, as NETSY_TEST_LOCAL=true does for all clusters. Without
// it, members on an S3 server know each other by name, and reach the server as package cloud describes.
func Local() Option { return func(o *options) { o.local = true } }

// Proxies makes the members reach each other through [Cluster.Network], which can cut and delay each link.
func Proxies() Option { return func(o *options) { o.proxies = true } }

// Named sets the cluster's id. The default is [DefaultID].
func Named(id string) Option { return func(o *options) { o.id = id } }

// CertificatesLast sets for how long the certificates of members and clients are valid.
func CertificatesLast(d time.Duration) Option { return func(o *options) { o.certValidity = d } }

// Set changes a setting of the cluster file, as [Cluster.Set] does. It needs [WithCA].
func Set(name string, value any) Option {
	return func(o *options) { o.settings = append(o.settings, setting{name, value}) }
}

// EtcdAPI lets clients use the parts of etcd's API that kube-apiserver doesn't need.
func EtcdAPI() Option { return Set("etcd_api", "etcd") }

// The timings that [FastFailover] sets. They leave room for a busy machine before a member counts as dead.
const (
	FastHeartbeat    = 200 * time.Millisecond
	FastPriorTimeout = 1500 * time.Millisecond
)

// FastFailover makes the cluster notice a failure sooner than it does by default.
func FastFailover() Option {
	return func(o *options) {
		Set("heartbeat_interval", FastHeartbeat.String())(o)
		Set("elector.primary_prior_timeout", FastPriorTimeout.String())(o)
	}
}

// NodeArgs gives flags to every node. For a single member, see [Member.Args].
func NodeArgs(args ...string) Option {
	return func(o *options) { o.nodeArgs = append(o.nodeArgs, args...) }
}

// Env gives a variable to every member. For a single member, see [Member.Env].
func Env(name, value string) Option { return func(o *options) { o.env[name] = value } }

// WithCA runs members and netsyctl with a cluster file and the certificates of a CA, instead of the bucket's URL. Its
// nodes need [Electors], or NodeArgs("--with-elector").
func WithCA() Option { return func(o *options) { o.withCA = true } }

// Encrypted calls [Cluster.UseKey] with a new key file.
func Encrypted() Option { return func(o *options) { o.encrypted = true } }

// Unverified skips the final verification of the bucket, for tests that damage or remove it.
func Unverified() Option { return func(o *options) { o.unverified = true } }

// WithoutInit leaves an empty bucket empty. Otherwise the first start of a member creates a cluster there.
func WithoutInit() Option { return func(o *options) { o.withoutInit = true } }
