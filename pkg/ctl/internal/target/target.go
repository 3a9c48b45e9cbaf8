// Package target selects the cluster that a netsyctl command operates on, and provides access to its bucket, keys and
// nodes.
package target

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Input holds a command's settings, keyed by flag name.
type Input struct {
	Typed     map[string]string // values given on the command line
	Variables map[string]string // values given in environment variables
	Warn      func(error)       // called when a background operation fails
	Opened    func(*Target)     // called once the bucket is open; may be nil
}

// Target is the cluster that a command operates on. Close it when the command finishes.
type Target struct {
	names Names
	err   error // the error from selecting the cluster, returned when the Target is used

	origin           string // the variable or context that selected the cluster; empty for a flag
	strayCertificate bool   // a flag selected the cluster, but the certificate is from the environment and may not match
	warn             func(error)
	opened           func(*Target)
	unitBackup       string // see UnitBackupBucket

	settings *config.Cluster   // nil until Settings has succeeded
	store    objectstore.Store // nil until Open has succeeded
	admin    adminKey
}

// ErrUnnamed means that no flag, variable or context names a cluster.
var ErrUnnamed = errors.New("no cluster is named")

// Resolve selects the cluster. The order of precedence is the command line, NETSY_CONTEXT, NETSY_BUCKET and
// NETSY_CONFIG, the current context, and the files of this machine's units. Errors are deferred until the Target is used, because some commands need no
// cluster.
func Resolve(in Input) *Target {
	t := &Target{warn: in.Warn, opened: in.Opened}
	t.err = t.chooseCluster(in)
	t.chooseCredentials(in)
	if t.err == nil {
		t.err = t.useMachine()
	}
	return t
}

// Named returns a Target that takes nothing from the environment, such as the destination of a restore.
func Named(names Names) *Target { return &Target{names: names} }

func (t *Target) chooseCluster(in Input) (err error) {
	typed, variables := clusterIn(in.Typed), clusterIn(in.Variables)
	switch name := in.Typed["context"]; {
	case name != "" && typed.Config != "":
		return flags.WrongUse("--config and --context both name a cluster: give one")
	case name != "" && typed.Bucket != "":
		return flags.WrongUse("--bucket and --context both name a cluster: give one")
	case name != "":
		_, err = t.useContext(name)
	case typed.namesCluster():
		t.names = withPartner(typed, variables)
	case in.variable("context") != "":
		t.origin = "NETSY_CONTEXT"
		_, err = t.useContext(in.variable("context"))
	case in.variable("bucket") != "":
		t.origin, t.names = "NETSY_BUCKET", Names{Bucket: variables.Bucket, Config: in.variable("config")}
	case in.variable("config") != "":
		t.origin, t.names = "NETSY_CONFIG", Names{Config: variables.Config}
	default:
		name, err = t.useContext("")
		t.origin = fmt.Sprintf("the current context %q", name)
	}
	return err
}

// variable returns the value of a flag's environment variable. Passing the flag disables the variable.
func (in Input) variable(flag string) string {
	if _, typed := in.Typed[flag]; typed {
		return ""
	}
	return in.Variables[flag]
}

func clusterIn(values map[string]string) Names {
	return Names{Bucket: values["bucket"], Config: values["config"]}
}

// withPartner handles an environment that sets both NETSY_BUCKET and, for overrides, NETSY_CONFIG. If the command line
// repeats the value of just one of these variables, the other variable still applies.
func withPartner(typed, pair Names) Names {
	if typed == (Names{Bucket: pair.Bucket}) || typed == (Names{Config: pair.Config}) {
		if _, err := config.ForBucket(pair.Bucket, pair.Config); err == nil {
			return pair
		}
	}
	return typed
}

// useContext sets t.names from the named context, or from the current context if name is empty. It returns the
// context's name.
func (t *Target) useContext(name string) (string, error) {
	f, err := ReadContexts()
	if err != nil {
		return "", err
	}
	if name = cmp.Or(name, f.Current); name == "" {
		return "", nil
	}
	names, err := f.get(name)
	if err == nil {
		t.names = names
	}
	return name, err
}

// chooseCredentials selects the certificate and master key. Flags override the context. Environment variables fill in
// unset values, and also override the context's certificate unless --context was passed.
func (t *Target) chooseCredentials(in Input) {
	x := &t.names
	x.EncryptionKey = cmp.Or(in.Typed["encryption-key"], x.EncryptionKey, in.variable("encryption-key"))
	t.strayCertificate = t.origin == ""
	for flag, file := range map[string]*string{"tls-ca": &x.TLSCA, "tls-cert": &x.TLSCert, "tls-key": &x.TLSKey} {
		chosen := in.Typed[flag]
		if t.origin == "" {
			chosen = cmp.Or(chosen, *file)
		}
		t.strayCertificate = t.strayCertificate && chosen == ""
		*file = cmp.Or(chosen, in.variable(flag), *file)
	}
}

// Settings returns the cluster file's settings, or the defaults of the bucket.
func (t *Target) Settings() (_ *config.Cluster, err error) {
	switch x := t.names; {
	case t.settings != nil || t.err != nil:
		return t.settings, t.err
	case x.Bucket != "":
		if _, err := config.ParseBucket(x.Bucket); err != nil {
			return nil, flags.WrongUse("%s: %w", t.withOrigin("the bucket's URL"), err)
		}
		t.settings, t.err = config.ForBucket(x.Bucket, x.Config)
		return t.settings, t.err
	case x.Config != "":
		if t.settings, err = config.Load(x.Config); err != nil {
			t.err = fmt.Errorf("%s: %w (see netsyctl config validate)", x.Config, err)
		}
		return t.settings, t.err
	}
	return nil, ErrUnnamed
}

// GivenKey returns the master key set by a flag, a context or an environment variable, or "" if there is none.
func (t *Target) GivenKey() string { return t.names.EncryptionKey }

// MasterKey returns GivenKey, or else the master key in the cluster file.
func (t *Target) MasterKey() string {
	if settings, err := t.Settings(); err == nil {
		return cmp.Or(t.GivenKey(), settings.Encryption.Key)
	}
	return t.GivenKey()
}

// String returns the opened bucket's name, and the variable or context that selected it, if any.
func (t *Target) String() string { return t.withOrigin(fmt.Sprint(t.store)) }

func (t *Target) withOrigin(text string) string {
	if t.origin == "" {
		return text
	}
	return text + " (from " + t.origin + ")"
}
