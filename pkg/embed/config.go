package embed

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/server"
)

// Config describes a member. Bucket and DataDir are required. NETSY_ environment variables are ignored.
type Config struct {
	// Bucket is where the cluster stores its data: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, azblob://CONTAINER/PREFIX or
	// a directory. The provider's SDK finds the credentials.
	Bucket string

	// DataDir is the directory for the member's copy of the data. It is created if it is missing.
	DataDir string

	// Name identifies the member within its cluster. It defaults to the name stored in DataDir or, for a new directory,
	// to the machine's host name.
	Name string

	// PeerAddress is the [host]:port at which the member listens for other members and for netsyctl, with mutual TLS.
	// Port 0 means any free port. The default is ":2381", or "127.0.0.1:0" if the bucket is a directory.
	PeerAddress string

	// Flags holds additional netsy-node settings, keyed by flag name without the leading dashes, such as
	// "encryption-key" or "config". The member listens only on PeerAddress unless a flag configures another port.
	Flags map[string]string

	// Log receives the member's log in netsy-node's format. Without Log and Logger, nothing is logged.
	Log io.Writer

	// Logger receives the log instead of Log. Its handler decides the level and the format.
	Logger *slog.Logger

	// Durability determines when a write is acknowledged. The Primary's value applies, so set the same value on all
	// members. It defaults to the cluster file's setting if Flags names one, and otherwise to DurabilityQuorum.
	Durability Durability

	// HistoryRetention is how long overwritten and deleted values remain available to watches and historical reads. If
	// set, it must be at least one second. By default, values are kept until a client calls Compact, so the data grows
	// with every write.
	HistoryRetention time.Duration

	// Registerer receives the metrics whose names begin with netsy_, until Close. It may be nil.
	Registerer prometheus.Registerer
}

// Durability is where a write must be stored before it is acknowledged.
type Durability string

const (
	// DurabilityQuorum acknowledges a write once a majority of members have it on disk, and uploads it seconds later. A
	// single member uploads before acknowledging. If a majority lose their disks at once, the cluster waits for an
	// operator.
	DurabilityQuorum Durability = "quorum"

	// DurabilityBucket acknowledges a write once it is in the bucket. All members may lose their disks at once.
	DurabilityBucket Durability = "bucket"
)

// anyLocalPort is a loopback address with a kernel-assigned port, so it never conflicts with another address.
const anyLocalPort = "127.0.0.1:0"

func (c Config) serverOptions() (o server.Options, err error) {
	if err := c.check(); err != nil {
		return o, err
	}
	if storage, _ := config.ParseBucket(c.Bucket); storage.Provider == config.ProviderFile { // c.resolve reports an invalid URL later
		c.PeerAddress = cmp.Or(c.PeerAddress, anyLocalPort)
	}
	if strings.HasSuffix(c.PeerAddress, ":0") { // the member must know its port before it registers
		if o.Sockets.Peer, err = net.Listen("tcp", c.PeerAddress); err != nil {
			return o, fmt.Errorf("Config.PeerAddress: %w", err)
		}
		c.PeerAddress = o.Sockets.Peer.Addr().String()
	}
	// Resolve the settings twice. The first pass only determines the address that the member advertises.
	if o.Settings, err = c.resolve("localhost:1"); err == nil {
		o.Settings, err = c.resolve(o.Settings.AdvertisePeer)
	}
	if err != nil {
		o.Sockets.Close()
		return o, err
	}
	c.override(o.Settings)
	switch {
	case c.Logger != nil:
		o.Logger = logevent.ToSlog(c.Logger, "netsy", advice.Fixed(o.Settings.ClusterFlags()...))
	case c.Log != nil:
		o.Logger = o.Settings.NewLogger("netsy", c.Log)
	default:
		o.Logger = logevent.ToSlog(slog.New(slog.DiscardHandler), "netsy", nil)
	}
	o.ExitIfSuperseded = true
	return o, nil
}

// override applies the fields that correspond to cluster file settings.
func (c Config) override(p *config.Process) {
	cluster := p.Cluster
	switch c.Durability {
	case DurabilityQuorum:
		cluster.Replication.Quorum = config.QuorumMajority
	case DurabilityBucket:
		cluster.Replication.Quorum = 0
	}
	if c.Durability != "" { // a loss window would violate the guarantee of either Durability value
		cluster.Durability.Window, cluster.Durability.AcceptLossAfter = 0, 0
		p.Overrides = append(p.Overrides, "replication.quorum", "durability.window", "durability.accept_loss_after")
	}
	if c.HistoryRetention > 0 {
		interval := cmp.Or(cluster.CompactionInterval, config.Defaults().CompactionInterval)
		cluster.CompactionRetention, cluster.CompactionInterval = c.HistoryRetention, min(interval, c.HistoryRetention)
		p.Overrides = append(p.Overrides, "compaction_interval")
	}
}

// fields returns the values of the flags that have a field in Config.
func (c Config) fields() map[string]string {
	return map[string]string{"bucket": c.Bucket, "data-dir": c.DataDir, "node-id": c.Name, "bind-peer": c.PeerAddress}
}

func (c Config) check() error {
	switch {
	case strings.TrimSpace(c.Bucket) == "" || strings.TrimSpace(c.DataDir) == "":
		return errors.New("Config.Bucket and Config.DataDir are required")
	case c.Log != nil && c.Logger != nil:
		return errors.New("Config.Log and Config.Logger are both set: choose one")
	case c.Durability != "" && c.Durability != DurabilityQuorum && c.Durability != DurabilityBucket:
		return fmt.Errorf("Config.Durability: must be %q or %q (got %q)", DurabilityQuorum, DurabilityBucket, c.Durability)
	case c.HistoryRetention != 0 && c.HistoryRetention < time.Second:
		return fmt.Errorf("Config.HistoryRetention: must be 0 or at least 1s (got %v)", c.HistoryRetention)
	}
	wholeProcess := []string{"validate", "check", "sleep-after", "enable-pprof"} // these would exit or alter the host process
	var known []string
	for _, flag := range config.Flags(config.NodeProgram) {
		if name := flag.Names()[0]; !slices.Contains(wholeProcess, name) {
			known = append(known, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Flags)) {
		if _, ok := c.fields()[name]; ok {
			return fmt.Errorf("Config.Flags: %q has a field of its own in Config: set that instead", name)
		}
		if flags.IsEmpty(c.Flags[name]) {
			return fmt.Errorf("Config.Flags: %q %w", name, flags.ErrEmpty)
		}
		if !slices.Contains(known, name) {
			return fmt.Errorf("Config.Flags: an embedded member has no setting %q%s", name, text.Hint(name, known))
		}
	}
	return nil
}

// resolve returns the netsy-node settings, disabling the ports that c.Flags doesn't configure. Electors and netsyctl
// use the peer port instead, at the given advertised address.
func (c Config) resolve(advertised string) (*config.Process, error) {
	values := c.fields()
	for _, port := range []string{"client", "election", "health"} {
		if c.Flags["bind-"+port] == "" {
			values["bind-"+port], values["advertise-"+port] = anyLocalPort, advertised
		}
	}
	p, err := config.Resolve(config.NodeProgram, func(flag string) string { return cmp.Or(c.Flags[flag], values[flag]) })
	if err != nil {
		return nil, err
	}
	for flag, address := range map[string]*string{"bind-client": &p.BindClient, "bind-election": &p.BindElection, "bind-health": &p.BindHealth} {
		if c.Flags[flag] == "" {
			*address = ""
		}
	}
	if c.Flags[config.ListenClientFlag] == "" {
		p.Listeners.ClientURLs, p.Listeners.AdvertiseURLs = "", ""
	}
	return p, nil
}

// configTerms replaces netsy-node's setting names with the corresponding Config fields.
var configTerms = strings.NewReplacer(
	"NETSY_BUCKET (--bucket)", "Config.Bucket", "NETSY_BUCKET", "Config.Bucket", "in --bucket", "in Config.Bucket",
	"NETSY_DATA_DIR (--data-dir)", "Config.DataDir", "NETSY_DATA_DIR", "Config.DataDir",
	"NETSY_NODE_ID (--node-id)", "Config.Name", "NETSY_NODE_ID", "Config.Name", "--node-id", "Config.Name",
	"NETSY_BIND_PEER (--bind-peer)", "Config.PeerAddress", "NETSY_BIND_PEER", "Config.PeerAddress",
)

// inConfigTerms rewrites err to refer to Config's fields, and redacts secrets. err may be nil.
func inConfigTerms(err error) error {
	if err == nil {
		return nil
	}
	return &reworded{server.InBucketTerms(err)}
}

type reworded struct{ err error }

func (e *reworded) Error() string { return "netsy: " + configTerms.Replace(redact.Text(e.err.Error())) }
func (e *reworded) Unwrap() error { return e.err }
