package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/memory"
	"github.com/netsy-io/netsy/pkg/identity"
)

// Process is the complete configuration of one process. Addresses have the form host:port. Fields that its program
// doesn't use are empty.
type Process struct {
	Bucket                      string // a URL (see ParseBucket); if empty, ConfigFile names the bucket
	BackupBucket                string // a URL; overrides Cluster.Backup.Bucket
	EncryptionKey               string // overrides Cluster.Encryption.Key
	AllowUnencrypted            string // "true" or "false"
	AcceptQuorumLossAfter       string // overrides Cluster.Durability.AcceptQuorumLossAfter
	CredentialsDir              string // see open.Config
	ConfigFile, NodeID, DataDir string
	ValueCacheMB                string // see ValueCache
	AnswerBudgetMB              string // see AnswerBudget
	SlowRequestAfter            string // see SlowRequest

	BindClient, AdvertiseClient     string
	SleepAfter                      string // see Sleep
	BindPeer, AdvertisePeer         string
	BindElection, AdvertiseElection string
	BindHealth                      string
	StatusPage                      string // "true" or "false"
	EnablePprof                     string // "true" or "false"

	Listeners Listeners // a node's listeners in addition to its client port

	TLS                 identity.Files
	LogLevel, LogFormat string

	// NodeIDFromHost is true if NodeID is derived from the host name. A node then prefers the id in its data directory.
	NodeIDFromHost bool

	// The additional roles that a node's process runs. Resolve enables both if Bucket is set.
	WithElector, WithCompactor bool

	Cluster *Cluster // the content of ConfigFile, applied over the defaults for Bucket

	// FileSettings holds the SharedFields that ConfigFile sets, as Cluster.Get returns them. It is nil
	// without a file.
	FileSettings map[string]string
	// UneditedFile is true if ConfigFile is empty because the default file is the package's unchanged example.
	UneditedFile bool
	// Overrides lists the SharedFields that something other than the file has set in Cluster. Only
	// those that have their default value need be listed.
	Overrides []string

	Warnings Problems // likely mistakes and unsafe settings that don't prevent startup

	guessed []string // the advertised addresses whose host was detected automatically
	guess   guess
}

// ClientHost is the host of AdvertiseClient.
func (p *Process) ClientHost() string {
	host, _, _ := net.SplitHostPort(p.AdvertiseClient) // already validated, or empty
	return host
}

// ValueCache returns the size limit of the value cache in bytes, or 0 for no limit. p must be a node's configuration
// validated by Resolve.
func (p *Process) ValueCache() int64 {
	mb, _ := strconv.ParseInt(p.ValueCacheMB, 10, 64)
	return mb << 20
}

// AnswerBudget returns the memory limit for in-flight responses in bytes, or 0 for no limit. p must be a node's
// configuration validated by Resolve.
func (p *Process) AnswerBudget() int64 {
	mb, _ := strconv.ParseInt(p.AnswerBudgetMB, 10, 64)
	return mb << 20
}

// Sleep returns how long a node may be without clients before it stops, or 0 if it never sleeps. p must have been
// validated by Resolve.
func (p *Process) Sleep() time.Duration {
	d, _ := flags.ParseDuration(p.SleepAfter)
	return d
}

// SlowRequest returns the duration from which a request is logged, or 0 for the default. p must have
// been validated by Resolve.
func (p *Process) SlowRequest() time.Duration {
	d, _ := flags.ParseDuration(p.SlowRequestAfter)
	return d
}

const maxMemoryMB = 1 << 20

var (
	logLevels  = []string{"trace", "debug", "info", "warn", "error"}
	logFormats = []string{"text", "json"}
	switches   = []string{"true", "false"}
)

// Resolve builds and validates a Process. The callback returns the value of the named flag, or "" to use its default.
// Resolve also reads the cluster file and checks the certificate. Any error has type Problems, and covers both the
// settings and the file.
func Resolve(program Program, get func(flag string) string) (*Process, error) {
	return resolve(program, get, nil)
}

func resolve(program Program, get func(flag string) string, environ []string) (*Process, error) {
	r := &resolver{program: program, process: &Process{}, bad: map[string]bool{}, given: map[string]bool{}, hostname: os.Hostname}
	r.take(get)
	if dir := valueIn(environ, defaultsDirVariable); dir != "" {
		r.takeDefaultFiles(dir)
	}
	r.checkRequired()
	if r.process.Bucket != "" {
		r.takeBucketDefaults()
	}
	r.cluster()
	r.checkNames()
	r.checkAddresses()
	r.checkIdentity()
	r.checkEndpoint()
	r.checkBackup()
	r.checkLocalBackup()
	r.checkLoss()
	r.checkEncryption()
	r.checkVariables(environ)
	r.process.Warnings = r.process.Warnings.redacted()
	return r.process, r.problems.orNil()
}

type resolver struct {
	program  Program
	process  *Process
	problems Problems
	bad      map[string]bool // flags for which a problem has already been reported
	given    map[string]bool // flags that were set explicitly
	hostname func() (string, error)
}

func (r *resolver) add(flag, format string, args ...any) {
	r.bad[flag] = true
	r.problems = append(r.problems, Problem{Path: settingOf(flag).label(), Message: fmt.Sprintf(format, args...)})
}

// warn records a problem that doesn't prevent startup.
func (r *resolver) warn(path, format string, args ...any) {
	r.process.Warnings = append(r.process.Warnings, Problem{Path: path, Message: fmt.Sprintf(format, args...)})
}

func (r *resolver) uses(s *setting) bool { return s.programs&r.program != 0 }

// take copies the values into the Process, and applies the defaults of those that are unset.
func (r *resolver) take(get func(string) string) {
	for i := range settings {
		s := &settings[i]
		if !r.uses(s) {
			continue
		}
		v := flags.Clean(get(s.flag))
		if s.canonical != nil {
			v = s.canonical(v)
		}
		r.given[s.flag] = v != ""
		if v == "" {
			v = s.defaultFor(r.program)
		}
		*s.at(r.process) = v
	}
}

// checkRequired reports the missing settings that only a bucket makes optional.
func (r *resolver) checkRequired() {
	for i := range settings {
		if s := &settings[i]; s.required&r.program != 0 && *s.at(r.process) == "" && r.process.Bucket == "" {
			r.add(s.flag, "is required: %s", s.advice)
		}
	}
}

func (r *resolver) cluster() {
	if r.bad["config"] {
		return
	}
	p, named := r.process, map[string]int{}
	var c *Cluster
	var err error
	switch {
	case p.ConfigFile != packagedFile || !isSample(p.ConfigFile):
	case p.Bucket == "":
		r.add("bucket", "is not set, and %s is still the package's example: set it in /etc/netsy/netsy.env", p.ConfigFile)
	default: // the operator's own file, which may name the master key, hasn't replaced it yet
		r.add("config", "%s is still the package's example: put your cluster file there, or leave the setting out", p.ConfigFile)
		r.problems[len(r.problems)-1].Delivered = true
	}
	if p.Bucket != "" {
		c, err = forBucket(p.Bucket, p.ConfigFile, named)
	} else {
		c, err = load(p.ConfigFile, nil, named)
	}
	if ps, ok := err.(Problems); ok { //nolint:errorlint // Load returns nothing else
		r.problems = append(r.problems, ps...)
	}
	p.Cluster = c
	if c != nil && p.ConfigFile != "" {
		p.FileSettings = c.explicit(named)
	}
}

// checkMemory checks a setting in MiB, and gives it its default if it is empty.
func (r *resolver) checkMemory(flag string, value *string, defaultBytes int64) {
	if *value == "" {
		*value = strconv.FormatInt(min(defaultBytes>>20, maxMemoryMB), 10)
	}
	if mb, err := strconv.ParseInt(*value, 10, 64); err != nil || mb < 0 || mb > maxMemoryMB {
		r.add(flag, "must be a number from 0 (no bound) to %d (got %q)", maxMemoryMB, *value)
	}
}

func (r *resolver) checkNames() {
	p := r.process
	if !r.bad["node-id"] && p.NodeID != "" {
		if err := identity.ValidateName(p.NodeID); err != nil {
			r.add("node-id", "%v", err)
		}
	}
	if !slices.Contains(logLevels, p.LogLevel) {
		r.add("log-level", "must be one of %v (got %q)", logLevels, p.LogLevel)
	}
	if !slices.Contains(logFormats, p.LogFormat) {
		r.add("log-format", "must be one of %v (got %q)", logFormats, p.LogFormat)
	}
	if r.program&NodeProgram != 0 {
		available := memory.Available()
		r.checkMemory("value-cache-mb", &p.ValueCacheMB, available.ValueCache())
		r.checkMemory("answer-budget-mb", &p.AnswerBudgetMB, available.AnswerBudget())
		if d, err := flags.ParseDuration(p.SlowRequestAfter); err != nil || d < 0 {
			r.add("warning-unary-request-duration", "must be a duration, such as 500ms (got %q)", p.SlowRequestAfter)
		}
	}
	if d, err := flags.ParseDuration(p.SleepAfter); r.program&NodeProgram != 0 && (err != nil || (d != 0 && d < time.Second)) {
		r.add("sleep-after", "must be a duration of at least 1s, such as 15m, or 0 for never (got %q)", p.SleepAfter)
	}
	for _, flag := range []string{"status-page", "enable-pprof", "allow-unencrypted"} {
		if value := *settingOf(flag).at(p); !slices.Contains(switches, value) {
			r.add(flag, "must be one of %v (got %q)", switches, value)
		}
	}
}

// checkIdentity detects a certificate that belongs to another process or lacks the advertised client address. Otherwise
// these mistakes would show up only later, as refused connections.
func (r *resolver) checkIdentity() {
	if r.program&overTLS == 0 || r.process.TrustsBucket() || r.bad["tls-ca"] || r.bad["tls-cert"] || r.bad["tls-key"] {
		return
	}
	p := r.process
	if st, err := os.Stat(p.TLS.Key); err == nil && st.Mode().Perm()&0o004 != 0 {
		r.warn(settingOf("tls-key").label(), "%s can be read by everyone on this machine: chmod 600 %s", p.TLS.Key, p.TLS.Key)
	}
	o := identity.Options{Files: p.TLS}
	if !r.bad["advertise-client"] {
		o.Host = p.ClientHost()
	}
	src, err := identity.Open(o)
	if _, checkedWithListeners := p.Listeners.TLS(); err == nil && !checkedWithListeners {
		err = src.UseRevocationList(p.Listeners.CRLFile)
	}
	var file *identity.FileError
	if errors.As(err, &file) {
		r.problems = append(r.problems, Problem{Path: labelOf(file.Variable), Message: file.Message(), Delivered: true})
		return
	}
	if errors.As(src.CheckHost(), &file) {
		r.warn(labelOf(file.Variable), "%s", file.Message())
	}
	if r.bad["node-id"] || p.Cluster == nil {
		return
	}
	if p.Bucket != "" && p.Cluster.ClusterID == DefaultClusterID { // the certificate's cluster id overrides the default
		p.Cluster.ClusterID = src.Identity().ClusterID
	}
	if !r.given["node-id"] {
		p.NodeID = src.Identity().Name
	}
	want := identity.Identity{ClusterID: p.Cluster.ClusterID, Role: r.role(), Name: p.NodeID}
	if got := src.Identity(); got != want {
		r.add("tls-cert", "%s is for %s, but this process is %s", p.TLS.Cert, got, want)
		r.problems[len(r.problems)-1].Delivered = true
	}
}

// labelOf returns the label of the setting with the given variable, or "" if there is none.
func labelOf(variable string) string {
	for i := range settings {
		if settings[i].env == variable {
			return settings[i].label()
		}
	}
	return ""
}

// checkEndpoint warns about an endpoint that ends with the bucket's name. It is not an error, because it can be correct
// behind a proxy.
func (r *resolver) checkEndpoint() {
	if r.process.Cluster == nil {
		return
	}
	if s := r.process.Cluster.Storage; strings.HasSuffix(strings.TrimSuffix(s.Endpoint, "/"), "/"+s.BucketName) {
		r.warn("storage.endpoint", "%s ends in the bucket's name: leave that out, unless the server itself is at that path", s.Endpoint)
	}
}

func (r *resolver) role() identity.Role {
	if r.program == ElectorProgram {
		return identity.RoleElector
	}
	return identity.RolePeer
}

func settingOf(flag string) *setting {
	for i := range settings {
		if settings[i].flag == flag {
			return &settings[i]
		}
	}
	panic("config: no setting --" + flag) // a typo in this package
}

// NewLogger returns a logger with the configured level and format.
func (p *Process) NewLogger(name string, w io.Writer) hclog.Logger {
	return logevent.NewLoggerFor(&hclog.LoggerOptions{
		Name: name, Level: hclog.LevelFromString(p.LogLevel), JSONFormat: p.LogFormat == "json", Output: w,
	}, advice.Fixed(p.ClusterFlags()...))
}

// ClusterFlags returns the netsyctl flags that select the process's cluster, regardless of working directory and
// environment. They omit credentials, which the operator supplies.
func (p *Process) ClusterFlags() (flags []string) {
	if p.Bucket != "" && p.Cluster != nil {
		flags = append(flags, "--bucket", p.Cluster.Storage.FullURL(p.Bucket))
	}
	if p.ConfigFile != "" {
		abs, _ := filepath.Abs(p.ConfigFile)
		flags = append(flags, "--config", cmp.Or(abs, p.ConfigFile))
	}
	return flags
}
