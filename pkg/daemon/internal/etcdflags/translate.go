package etcdflags

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/keepalive"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/node"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// Config is the combined result of etcd's settings and the NETSY_ variables.
type Config struct {
	// Process leaves BindClient, BindElection and BindHealth empty unless a NETSY_ variable sets them, because etcd has
	// no such ports. The first two services then share the peer port.
	Process    *config.Process
	Membership node.Membership
	Initial    admission.Initial

	Limits              etcdapi.Limits
	Logins              etcdapi.Logins
	Quota               int64         // in bytes; 0 defers to the cluster file
	CompactionRevisions int64         // 0 defers to Process.Cluster
	SlowRequest         time.Duration // 0 defers to Process
	ProgressInterval    time.Duration // 0 selects the default

	// For the client listeners.
	MaxStreams uint32 // 0 means unlimited
	Keepalive  keepalive.ServerParameters
	MinPing    time.Duration

	LogOutputs []string // "stderr", "stdout" or paths
	Notes      []Note

	givenPeerURLs string
}

// Note is a log message about a setting that behaves differently than in etcd.
type Note struct {
	Setting, Text string
	Ignored       bool // if false, Netsy achieves the setting's purpose differently
}

type translator struct {
	Config
	env      map[string]string
	given    values
	empty    values            // etcd's variables and fields that are present, but have no value
	netsy    map[string]string // values for Netsy's settings, by flag
	problems config.Problems
	warnings config.Problems

	unresolved string // an advertised peer address that doesn't resolve; the machine's own address replaces it
}

// Translate reads etcd's command line, without the program's name, and the environment. An error is ErrHelp, ErrVersion
// or config.Problems.
func Translate(args, environ []string) (*Config, error) {
	t := newTranslator(environ)
	var problems config.Problems
	if err := t.read(args); errors.Is(err, ErrHelp) || errors.Is(err, ErrVersion) || errors.As(err, &problems) {
		return nil, err
	} else if err != nil {
		return nil, config.Problems{{Message: err.Error()}}
	}
	t.applyTable()
	t.checkVariables(environ)
	name := cmp.Or(t.given["name"].text, "default")
	t.Membership.Name = name
	t.byDefault("listen-client-urls", "http://localhost:2379")
	t.storage(name)
	t.byDefault("node-id", identity.NameFrom(name))
	t.initialCluster(name)
	t.peers()
	retention := t.compaction()
	withElector, withCompactor := t.isOn("with-elector"), t.isOn("with-compactor")
	if len(t.problems) > 0 {
		return nil, t.problems
	}
	if err := t.resolve(); err != nil {
		return nil, err
	}
	if t.refuseEmptyChecks(); len(t.problems) > 0 {
		return nil, t.problems
	}
	t.Process.WithElector, t.Process.WithCompactor = withElector, withCompactor
	c := t.Process.Cluster
	if retention > 0 {
		c.CompactionRetention = retention
		c.CompactionInterval = min(cmp.Or(c.CompactionInterval, retention), retention/2) // retains at most two periods, as in etcd
	}
	if t.Quota > 0 { // the node gets the exact number of bytes; this is what it reports
		t.Process.Cluster.QuotaMB = int((t.Quota-1)>>20 + 1)
	}
	return &t.Config, nil
}

func newTranslator(environ []string) *translator {
	t := &translator{env: map[string]string{}, netsy: map[string]string{}, empty: values{}}
	for _, entry := range environ {
		name, text, _ := strings.Cut(entry, "=")
		t.env[name] = flags.Clean(text)
	}
	t.LogOutputs = []string{"stderr"}
	t.Keepalive, t.MinPing = keepalive.ServerParameters{Time: 2 * time.Hour, Timeout: 20 * time.Second}, 5*time.Second
	return t
}

func (t *translator) applyTable() {
	for _, s := range settings() {
		v, ok := t.given[s.name]
		if !ok {
			continue
		}
		if s.isSwitch {
			on, err := flags.Bool(v.text)
			if err != nil {
				t.refuse(v.source, "%v (got %q)", err, v.text)
				continue
			}
			v.text = strconv.FormatBool(on)
		}
		switch {
		case s.isUsed() && flags.IsEmpty(v.text): // a list of empty items
			t.refuse(v.source, "%v", flags.ErrEmpty)
		case s.treatment == refused && flags.Word(v.text) != s.harmless:
			t.refuse(v.source, "is refused. %s", s.note)
		case s.treatment == ignored:
			t.ignore(v.source, s.note)
		case s.announce:
			t.Notes = append(t.Notes, Note{Setting: v.source, Text: s.note})
		case s.apply != nil:
			if err := s.apply(t, s.name, v.text); err != nil {
				t.refuse(v.source, "%v", err)
			}
		}
	}
}

// checkVariables checks the NETSY_ variables as netsy-node does. etcd's settings take the place of the flags.
func (t *translator) checkVariables(environ []string) {
	refused, warnings := config.CheckVariables(config.NodeProgram, environ, func(flag string) bool { return t.given[flag].text != "" })
	t.problems, t.warnings = append(t.problems, refused...), append(t.warnings, warnings...)
}

func (t *translator) refuse(source, format string, args ...any) {
	t.problems = append(t.problems, config.Problem{Path: source, Message: fmt.Sprintf(format, args...)})
}

func (t *translator) warn(source, format string, args ...any) {
	t.warnings = append(t.warnings, config.Problem{Path: source, Message: fmt.Sprintf(format, args...)})
}

func (t *translator) ignore(source, why string) {
	t.Notes = append(t.Notes, Note{Setting: source, Text: why, Ignored: true})
}

// get returns the value of one of Netsy's settings. A value translated from etcd's settings takes precedence over the
// NETSY_ environment variable.
func (t *translator) get(flag string) string {
	return cmp.Or(t.netsy[flag], t.env[variable("NETSY", flag)])
}

// isOn reads one of Netsy's switches that is on by default.
func (t *translator) isOn(flag string) bool {
	on, err := flags.Bool(cmp.Or(t.get(flag), "true"))
	if err != nil {
		t.refuse(variable("NETSY", flag), "%v", err)
	}
	return on
}

// byDefault sets one of Netsy's settings unless it has a value, and reports whether it did.
func (t *translator) byDefault(flag, text string) bool {
	unset := t.get(flag) == ""
	if unset {
		t.netsy[flag] = text
	}
	return unset
}

// storage chooses the data directory and the bucket.
func (t *translator) storage(name string) {
	dir, err := filepath.Abs(cmp.Or(t.given["data-dir"].text, t.get("data-dir"), defaultDataDir(name)))
	if err != nil {
		t.refuse("--data-dir", "%v", err)
	}
	t.netsy["data-dir"] = dir
	if !t.namesBucket() {
		t.netsy["bucket"] = filepath.Join(dir, OwnBucket)
		t.Membership.NoOthers = "the bucket is a directory below --data-dir; several members need a shared bucket in NETSY_BUCKET"
		t.warn("NETSY_BUCKET", "no bucket is named, so the directory %s serves as the bucket: the data is on this disk alone, "+
			"and no other member can join", t.netsy["bucket"])
		t.checkAlone()
	}
	t.loadSavedSettings(dir)
}

// namesBucket reports whether the operator has named a bucket, by its URL or in a cluster file.
func (t *translator) namesBucket() bool {
	if t.get("bucket") != "" || t.get("config") == "" {
		return t.get("bucket") != ""
	}
	// A file without a bucket is compatible with any bucket. An invalid file is reported later.
	_, err := config.ForBucket(os.DevNull, t.get("config"))
	return err != nil
}

// checkAlone rejects settings that imply several members. Without a shared bucket, each would form its own cluster.
func (t *translator) checkAlone() {
	const advice = "set NETSY_BUCKET to a bucket that all members share, such as s3://name/prefix"
	names := map[string]bool{}
	for _, member := range config.List(t.given["initial-cluster"].text) {
		name, _, _ := strings.Cut(member, "=")
		names[name] = true
	}
	if len(names) > 1 {
		t.refuse(t.given["initial-cluster"].source, "names %d members, but without a bucket there can be only one: %s", len(names), advice)
	}
	for _, name := range []string{"discovery", "discovery-srv", "discovery-token", "discovery-endpoints"} {
		if v, ok := t.given[name]; ok {
			t.refuse(v.source, "looks for other members, but without a bucket there can be only one: %s", advice)
		}
	}
}

// resolve validates the translated settings with package config, and disables the ports that etcd doesn't have.
func (t *translator) resolve() error {
	const unused = "127.0.0.1:0" // a placeholder that can't conflict with any other address
	noClient, noElection, noHealth := t.byDefault("bind-client", unused), t.byDefault("bind-election", unused), t.byDefault("bind-health", unused)
	peer := cmp.Or(t.get("advertise-peer"), t.unresolved)
	if noClient {
		t.byDefault("advertise-client", peer)
	}
	if noElection {
		t.byDefault("advertise-election", peer)
	}
	p, err := config.Resolve(config.NodeProgram, t.get)
	if err != nil {
		return err
	}
	for _, address := range []*string{&p.AdvertiseClient, &p.AdvertiseElection} {
		if *address == peer {
			*address = p.AdvertisePeer
		}
	}
	if noClient {
		p.BindClient = ""
	}
	if noElection {
		p.BindElection = ""
	}
	if noHealth {
		p.BindHealth = ""
	}
	for _, w := range p.Warnings {
		t.warn(InEtcdWords(w.Path), "%s", InEtcdWords(w.Message))
	}
	p.Warnings, t.Process = t.warnings, p
	return nil
}

// InEtcdWords replaces the names of Netsy's settings in a message with the corresponding etcd flags.
func InEtcdWords(message string) string {
	flags := [][2]string{
		{"bind-peer", "listen-peer-urls"}, {"advertise-peer", "initial-advertise-peer-urls"}, {"node-id", "name"},
	}
	for _, s := range settings() {
		if s.treatment == mapped {
			flags = append(flags, [2]string{s.name, s.name})
		}
	}
	slices.SortFunc(flags, func(a, b [2]string) int { return len(b[0]) - len(a[0]) }) // longest first, because one name may be a prefix of another
	var pairs []string
	for _, f := range flags {
		pairs = append(pairs, variable("NETSY", f[0])+" (--"+f[0]+")", "--"+f[1], variable("NETSY", f[0]), "--"+f[1])
	}
	return strings.NewReplacer(pairs...).Replace(message)
}
