package command

import (
	"slices"

	"github.com/urfave/cli/v2"
)

// Shared is a set of the flags that many commands have.
type Shared uint

const (
	Cluster      Shared = 1 << iota // the flags that select a cluster, and its master key
	Dir                             // --dir, with which earlier releases read a local bucket
	Nodes                           // the certificate with which nodes are contacted
	SecondBucket                    // --backup-bucket
	TempDir                         // --temp-dir, with room for a copy of the data
	Yes                             // --yes, for Call.Confirm
	Output                          // --output, for the Result
)

// flags returns the flags of the set in the order of the help.
func (s Shared) flags() (all []cli.Flag) {
	add := func(member Shared, flags ...cli.Flag) {
		if s&member != 0 {
			all = append(all, flags...)
		}
	}
	add(Yes, &cli.BoolFlag{Name: "yes", Usage: "don't ask for confirmation"})
	add(TempDir, TempDirFlag("a copy of the data"))
	add(Output, outputFlag())
	add(Cluster,
		withVariable("bucket", "NETSY_BUCKET", "the cluster's bucket, in the same form as netsy-node --bucket"),
		withVariable("config", "NETSY_CONFIG", "the cluster file"),
		withVariable("context", "NETSY_CONTEXT",
			"instead of --bucket: a cluster from contexts.json (see netsyctl context)"),
		MasterKeyFlag())
	add(SecondBucket, withVariable("backup-bucket", "NETSY_BACKUP_BUCKET", "the second bucket to inspect; "+
		"needed if the process that maintains the copy can't write to the cluster's bucket"))
	add(Nodes,
		withVariable("tls-ca", "NETSY_TLS_CA", "PEM file of the cluster's CA"),
		withVariable("tls-cert", "NETSY_TLS_CERT", "PEM file of an admin's certificate (netsyctl cert admin)"),
		withVariable("tls-key", "NETSY_TLS_KEY", "PEM file of the certificate's private key"))
	add(Dir, &cli.StringFlag{Name: "dir", Category: OlderSpellings,
		Usage: "like --bucket with a directory, but never contacts nodes"})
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

// OlderSpellings is the category of flags and commands kept for backward compatibility. Help lists them last.
const OlderSpellings = "Older spellings"

// OlderFlag returns a flag that keeps a former flag name working. The second argument is the flag's current name.
func OlderFlag(name, present string) cli.Flag {
	return &cli.StringFlag{Name: name, Category: OlderSpellings, Usage: "= --" + present}
}

// OneOf returns the name of the flag that is set, or "" if none is. It fails if more than one is set.
func (c *Call) OneOf(flags ...string) (given string, err error) {
	for _, name := range flags {
		switch {
		case !c.IsSet(name) || c.String(name) == "":
		case given != "":
			return "", WrongUse("give one of --%s and --%s", given, name)
		default:
			given = name
		}
	}
	return given, nil
}

// NotNegative returns an error if any of the named flags has a negative value.
func (c *Call) NotNegative(flags ...string) error {
	for _, flag := range flags {
		if n := c.Int(flag); n < 0 {
			return WrongUse("--%s must not be negative (got %d)", flag, n)
		}
	}
	return nil
}

// FindFlag returns the flag with the given name, or nil.
func FindFlag(flags []cli.Flag, name string) cli.Flag {
	for _, f := range flags {
		if slices.Contains(f.Names(), name) {
			return f
		}
	}
	return nil
}
