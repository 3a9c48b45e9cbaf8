// Package etcdflags lets netsy-node run under the name etcd. It reads etcd's flags, ETCD_ variables and configuration
// file, and translates them into Netsy's settings. A single table defines how each setting is handled.
package etcdflags

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/text"
)

// ErrHelp and ErrVersion are returned for a command line that only asks for that text.
var (
	ErrHelp    = errors.New("help was requested")
	ErrVersion = errors.New("the version was requested")
)

// value is a setting's value and its source.
type value struct {
	text   string
	source string // how the operator wrote it: --name, ETCD_NAME, or a file and its key
}

// values holds the settings that were given, by flag name. An empty value counts as not given.
type values map[string]value

// read applies etcd's precedence. A configuration file replaces flags and variables altogether. Without one, a setting
// may come from a flag or from a variable, but not from both.
func (t *translator) read(args []string) error {
	flags, err := t.readFlags(args)
	if err != nil {
		return err
	}
	variables := t.readVariables()
	t.given = maps.Clone(variables)
	maps.Copy(t.given, flags)
	file, ok := t.given["config-file"]
	if !ok {
		t.refuseEmptyPaths()
		for _, name := range slices.Sorted(maps.Keys(flags)) {
			if v, both := variables[name]; both {
				t.refuse(v.source, "is set as well as --%s, which etcd refuses too: remove one of them", name)
			}
		}
		return nil
	}
	overridden := t.given
	delete(overridden, "config-file")
	if t.given, err = t.readFile(file.text); err != nil {
		return err
	}
	for _, s := range settings() {
		v, ok := overridden[s.name]
		if _, inFile := t.given[s.name]; ok && s.security && !inFile {
			t.refuse(v.source, "would have no effect with %s, and is about security: move it into %s", file.source, file.text)
		} else if ok {
			t.warn(v.source, "has no effect: as in etcd, %s replaces all flags and variables", file.source)
		}
	}
	return nil
}

func (t *translator) readFlags(args []string) (values, error) {
	given, set := values{}, flag.NewFlagSet("etcd", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	var names []string
	for _, s := range settings() {
		define := set.Func
		if s.isSwitch {
			define = set.BoolFunc
		}
		define(s.name, "", func(text string) error {
			if !flags.IsEmpty(text) {
				given[s.name] = value{flags.Clean(text), "--" + s.name}
			} else if s.isUsed() || s.isSwitch {
				return fmt.Errorf("it %w", flags.ErrEmpty)
			}
			return nil
		})
		names = append(names, "--"+s.name)
	}
	version := set.Bool("version", false, "")
	err := set.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return nil, ErrHelp
	case err != nil:
		if name, unknown := strings.CutPrefix(err.Error(), "flag provided but not defined: -"); unknown {
			return nil, fmt.Errorf("--%s is not a flag of etcd 3.4 to 3.7%s (Netsy's own settings are NETSY_ variables here; see --help)",
				name, text.Hint("--"+name, names))
		}
		return nil, fmt.Errorf("%w (see --help)", err)
	case set.NArg() > 0:
		return nil, strayArgument(set.Arg(0))
	case *version:
		return nil, ErrVersion
	}
	return given, nil
}

func strayArgument(arg string) error {
	if arg == "gateway" || arg == "grpc-proxy" {
		return fmt.Errorf("this etcd is Netsy, which has no command %s: run it with etcd's own program, in front of Netsy", arg)
	}
	if _, err := flags.Bool(arg); err == nil {
		return fmt.Errorf("%q is not a flag: a switch takes its value after an equals sign, as in --client-cert-auth=%s", arg, arg)
	}
	return errors.New("the command line has an argument that is not a flag, and etcd has flags only (see --help)")
}

// serviceVariable matches the variables that Kubernetes sets for a Service whose name begins with etcd.
var serviceVariable = regexp.MustCompile(`_SERVICE_(HOST|PORT(_.+)?)$|_PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?$`)

func (t *translator) readVariables() values {
	given, known := values{}, map[string]bool{}
	for _, s := range settings() {
		name := variable("ETCD", s.name)
		known[name] = true
		if text, present := t.env[name]; text != "" {
			given[s.name] = value{text, name}
		} else if present {
			t.empty[s.name] = value{source: name}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.env)) {
		on, _ := flags.Bool(t.env[name])
		switch {
		case !strings.HasPrefix(name, "ETCD_") || known[name] || t.env[name] == "" || serviceVariable.MatchString(name):
		// The start script of Bitnami's image handles these variables. Ignoring them would leave the store unprotected
		// or empty.
		case name == "ETCD_ROOT_PASSWORD" || name == "ETCD_ROOT_PASSWORD_FILE":
			t.refuse(name, "is for the start script of another image, and would protect nothing here: remove it (in Bitnami's chart, set "+
				"auth.rbac.create=false), and once the node runs, run etcdctl user add root and etcdctl auth enable")
		case strings.HasPrefix(name, "ETCD_CFG_") && (securityKey.MatchString(strings.ToLower(name)) || name == "ETCD_CFG_DATA_DIR"):
			t.refuse(name, "is for the start script of another image: write %s", strings.Replace(name, "_CFG", "", 1))
		case name == "ETCD_START_FROM_SNAPSHOT" && on:
			t.refuse(name, "is for the start script of another image: remove it, and first run netsyctl import etcd")
		default:
			t.ignore(name, "It is not an etcd setting.")
		}
	}
	return given
}
