package command

import (
	"cmp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
)

// Shared is a set of the flags that many commands have.
type Shared uint

const (
	Cluster      Shared = 1 << iota // the flags that select a cluster, and its master key
	Unencrypted                     // --allow-unencrypted, for Call.Secrecy
	Nodes                           // the certificate with which nodes are contacted
	SecondBucket                    // --backup-bucket
	TempDir                         // --temp-dir, with room for a copy of the data
	Yes                             // --yes, for Call.Confirm
	Output                          // --output, for the Result
)

// flags returns the flags of the set in the order of the help.
func (s Shared) flags() (all []cli.Flag) {
	add := func(member Shared, its ...cli.Flag) {
		if s&member != 0 {
			all = append(all, its...)
		}
	}
	add(Yes, &cli.BoolFlag{Name: "yes", Usage: "don't ask for confirmation"})
	add(TempDir, TempDirFlag("a copy of the data"))
	add(Output, ChoiceFlag(&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Usage: "table, json or yaml"},
		formatTable, FormatJSON, FormatYAML))
	add(Cluster,
		withVariable("bucket", "NETSY_BUCKET", "the cluster's bucket, in the same form as netsy-node --bucket"),
		withVariable("config", "NETSY_CONFIG", "the cluster file"),
		withVariable("context", "NETSY_CONTEXT",
			"instead of --bucket: a cluster from contexts.json (see netsyctl context)"),
		MasterKeyFlag())
	add(Unencrypted, &cli.BoolFlag{Name: "allow-unencrypted", EnvVars: []string{"NETSY_ALLOW_UNENCRYPTED"},
		Usage: "without a master key: store plain text in a remote bucket"})
	add(SecondBucket, withVariable("backup-bucket", "NETSY_BACKUP_BUCKET", "the second bucket to inspect; "+
		"needed if the process that maintains the copy can't write to the cluster's bucket"))
	add(Nodes,
		withVariable("tls-ca", "NETSY_TLS_CA", "PEM file of the cluster's CA"),
		withVariable("tls-cert", "NETSY_TLS_CERT", "PEM file of an admin's certificate (netsyctl cert admin)"),
		withVariable("tls-key", "NETSY_TLS_KEY", "PEM file of the certificate's private key"))
	return all
}

func withVariable(name, variable, usage string) cli.Flag {
	return &cli.StringFlag{Name: name, EnvVars: []string{variable}, Usage: usage}
}

// MasterKeyFlag returns --encryption-key, which Cluster includes.
func MasterKeyFlag() cli.Flag {
	return withVariable("encryption-key", "NETSY_ENCRYPTION_KEY",
		"the master key of an encrypted cluster: a key `FILE`, or unix:// and the socket of a KMS plugin")
}

// TempDirFlag returns --temp-dir for a command that needs the given room.
func TempDirFlag(room string) cli.Flag {
	return &cli.StringFlag{Name: "temp-dir",
		Usage: "directory for temporary files; needs room for " + room + " (default: the system's)"}
}

// TempDir returns the directory for temporary files, or "" for the system's.
func (c *Call) TempDir() string { return c.String("temp-dir") }

// OneOf returns the name of the flag that is set, or "" if none is. It fails if more than one is set.
func (c *Call) OneOf(flags ...string) (given string, err error) {
	for _, name := range flags {
		switch {
		case !c.IsSet(name):
		case given != "":
			return "", WrongUse("give one of --%s and --%s", given, name)
		default:
			given = name
		}
	}
	return given, nil
}

// LimitFlag returns --limit, for the length of a list.
func LimitFlag(value int, usage string) cli.Flag {
	return &cli.IntFlag{Name: "limit", Value: value, Usage: usage, Action: AtLeast("limit", 0)}
}

// ChoiceFlag makes f accept only the given words, in any case. The first is its default.
func ChoiceFlag(f *cli.StringFlag, words ...string) cli.Flag {
	f.Value = words[0]
	f.Action = func(_ *cli.Context, v string) error {
		if !slices.Contains(words, v) {
			return WrongUse("--%s must be one of %s (got %q)", f.Name, strings.Join(words, ", "), v)
		}
		return nil
	}
	return flags.AnyCase(f)
}

// AtLeast returns the Action of a flag that has a lower bound.
func AtLeast[T cmp.Ordered](flag string, least T) func(*cli.Context, T) error {
	return func(_ *cli.Context, v T) error {
		if v < least {
			return WrongUse("--%s must be at least %v (got %v)", flag, least, v)
		}
		return nil
	}
}

// Between returns the Action of a flag that has two bounds.
func Between[T cmp.Ordered](flag string, least, most T) func(*cli.Context, T) error {
	return func(_ *cli.Context, v T) error {
		if v < least || v > most {
			return WrongUse("--%s must be from %v to %v (got %v)", flag, least, most, v)
		}
		return nil
	}
}

// FindFlag returns the flag with the given name, or nil.
func FindFlag(list []cli.Flag, name string) cli.Flag {
	for _, f := range list {
		if slices.Contains(f.Names(), name) {
			return f
		}
	}
	return nil
}

// SkipHashFlag is for commands that read a snapshot of etcd.
func SkipHashFlag() cli.Flag {
	return &cli.BoolFlag{
		Name:  "skip-hash-check",
		Usage: "accept a file without a hash, such as a stopped member's member/snap/db",
	}
}
