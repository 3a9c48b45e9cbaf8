package ctl

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/redact"
	"github.com/netsy-io/netsy/internal/base/textfile"
)

// contextFile is ~/.config/netsy/contexts.json.
type contextFile struct {
	Current  string                    `json:"current,omitempty"`
	Contexts map[string]contextOfFiles `json:"contexts"`

	path string
}

// contextOfFiles is how one cluster is reached. Relative paths are relative to the file's
// directory.
type contextOfFiles struct {
	Config  string `json:"config"`
	Bucket  string `json:"bucket,omitempty"`
	TLSCA   string `json:"tls_ca,omitempty"`
	TLSCert string `json:"tls_cert,omitempty"`
	TLSKey  string `json:"tls_key,omitempty"`

	EncryptionKey string `json:"encryption_key,omitempty"` // as --encryption-key takes it
}

func (x contextOfFiles) namesCluster() bool { return x.Config != "" || x.Bucket != "" }

func (x contextOfFiles) namesCertificate() bool {
	return x.TLSCA != "" || x.TLSCert != "" || x.TLSKey != ""
}

// contextsPath is where the contexts are: $NETSY_CONTEXTS, or in the user's configuration.
func contextsPath() (string, error) {
	if p := os.Getenv("NETSY_CONTEXTS"); p != "" {
		return p, nil
	}
	dir := os.Getenv("XDG_CONFIG_HOME")
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", err
		}
		dir = filepath.Join(home, ".config")
	}
	return filepath.Join(dir, "netsy", "contexts.json"), nil
}

// readContexts reads the file; without one there are no contexts.
func readContexts() (*contextFile, error) {
	path, err := contextsPath()
	if err != nil {
		return &contextFile{}, nil // a process without a home has no contexts
	}
	f := &contextFile{path: path}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading contexts: %w", err)
	}
	if redact.HoldsKey(string(b)) {
		return nil, wrongUse("%s %s", path, redact.KeyGiven)
	}
	d := json.NewDecoder(bytes.NewReader(textfile.Decode(b)))
	d.DisallowUnknownFields()
	if err := d.Decode(f); err != nil {
		return nil, wrongUse("%s: %w", path, err)
	}
	return f, nil
}

// get returns a context, its paths made absolute.
func (f *contextFile) get(name string) (contextOfFiles, error) {
	x, ok := f.Contexts[name]
	switch {
	case !ok:
		return x, wrongUse("%s has no context %q (see netsyctl context list)", f.path, name)
	case !x.namesCluster():
		return x, wrongUse("%s: context %q names no cluster file: set its config, or its bucket", f.path, name)
	}
	if x.Bucket != "" && !strings.Contains(x.Bucket, ":") && !strings.HasPrefix(x.Bucket, "~/") && !filepath.IsAbs(x.Bucket) {
		x.Bucket = filepath.Join(filepath.Dir(f.path), x.Bucket)
	}
	if redact.IsBareKey(x.EncryptionKey) {
		return x, wrongUse("%s: encryption_key of context %q %s", f.path, name, redact.BareKeyGiven)
	}
	paths := []*string{&x.Config, &x.TLSCA, &x.TLSCert, &x.TLSKey}
	if !strings.HasPrefix(strings.ToLower(x.EncryptionKey), "unix:") {
		paths = append(paths, &x.EncryptionKey)
	}
	for _, p := range paths {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(filepath.Dir(f.path), *p)
		}
	}
	return x, nil
}

// write replaces the file in one step.
func (f *contextFile) write() error {
	b, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	t, err := os.CreateTemp(filepath.Dir(f.path), ".contexts-*")
	if err != nil {
		return err
	}
	_, err = t.Write(append(b, '\n'))
	err = errors.Join(err, t.Sync(), t.Close())
	if err == nil {
		err = os.Rename(t.Name(), f.path)
	}
	if err != nil {
		_ = os.Remove(t.Name()) // the first error says it all
	}
	return err
}

// chosen returns the cluster that a command is about: that of --context, or of --bucket and --config, else of
// NETSY_CONTEXT, else of NETSY_BUCKET and NETSY_CONFIG, else of the current context. Files of --tls-* go before the
// context's. It is empty if nothing names one.
func chosen(c *cli.Context) (contextOfFiles, error) {
	name := typed(c, "context", "NETSY_CONTEXT")
	x := contextOfFiles{Bucket: typed(c, "bucket", "NETSY_BUCKET"), Config: typed(c, "config", "NETSY_CONFIG")}
	switch {
	case name != "" && x.Config != "":
		return x, wrongUse("--config and --context both name a cluster: give one")
	case name != "" && x.Bucket != "":
		return x, wrongUse("--bucket and --context both name a cluster: give one")
	case !x.namesCluster():
		name = c.String("context")
		x = contextOfFiles{Bucket: c.String("bucket"), Config: c.String("config")}
	}
	if name != "" || !x.namesCluster() {
		f, err := readContexts()
		if err != nil {
			return x, err
		}
		if name = cmp.Or(name, f.Current); name != "" {
			if x, err = f.get(name); err != nil {
				return x, err
			}
		}
	}
	for flag, p := range map[string]*string{"tls-ca": &x.TLSCA, "tls-cert": &x.TLSCert, "tls-key": &x.TLSKey} {
		if v := c.String(flag); v != "" {
			*p = v
		}
	}
	return x, nil
}

// typed returns the value that the command line gives a flag, after the command's name or before it. It returns "" if
// the value comes from the flag's variable.
func typed(c *cli.Context, flag, variable string) string {
	for _, at := range c.Lineage() {
		if v := at.String(flag); v != "" && v != os.Getenv(variable) {
			return v
		}
	}
	return ""
}

func bucketFlag() cli.Flag {
	return &cli.StringFlag{Name: "bucket", EnvVars: []string{"NETSY_BUCKET"}, Usage: "instead of --config: the cluster's bucket, as netsy-node --bucket takes it"}
}

func contextFlag() cli.Flag {
	return &cli.StringFlag{Name: "context", EnvVars: []string{"NETSY_CONTEXT"}, Usage: "instead of --config: a cluster of contexts.json (see netsyctl context)"}
}

func contextCommand() *cli.Command {
	return &cli.Command{
		Name:  "context",
		Usage: "name clusters, and choose one",
		Description: `A context is a bucket or a cluster file and, if the cluster has a CA, an admin's certificate; encryption_key
names the master key of an encrypted cluster. Write them to ~/.config/netsy/contexts.json, or where
NETSY_CONTEXTS says; paths are relative to that file:

  {
    "current": "prod",
    "contexts": {
      "test": {"bucket": "s3://my-bucket/test"},
      "prod": {"config": "prod.jsonc", "tls_ca": "ca.crt", "tls_cert": "alice.crt", "tls_key": "alice.key"}
    }
  }

Commands use --context, --bucket or --config, else NETSY_CONTEXT, else NETSY_BUCKET or NETSY_CONFIG, else
the current context.

  netsyctl context use prod`,
		Subcommands: []*cli.Command{contextListCommand(), contextUseCommand()},
	}
}

type contextRow struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	contextOfFiles
}

func contextListCommand() *cli.Command {
	return &cli.Command{
		Name:        "list",
		Usage:       "list the contexts",
		Description: `  netsyctl context list`,
		Flags:       []cli.Flag{outputFlag()},
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			f, err := readContexts()
			if err != nil {
				return err
			}
			list := []contextRow{}
			for _, name := range slices.Sorted(maps.Keys(f.Contexts)) {
				list = append(list, contextRow{name, name == f.Current, f.Contexts[name]})
			}
			return show(c, list, func(w io.Writer) {
				row(w, "CURRENT", "NAME", "CONFIG", "CERTIFICATE")
				for _, x := range list {
					mark := ""
					if x.Current {
						mark = "*"
					}
					row(w, mark, x.Name, cmp.Or(x.Config, x.Bucket), orDash(x.TLSCert))
				}
			})
		},
	}
}

func contextUseCommand() *cli.Command {
	return &cli.Command{
		Name:        "use",
		Usage:       "choose the current context",
		ArgsUsage:   "NAME",
		Description: `  netsyctl context use prod`,
		Action: func(c *cli.Context) error {
			name, err := oneArg(c, "NAME")
			if err != nil {
				return err
			}
			f, err := readContexts()
			if err != nil {
				return err
			}
			if _, err := f.get(name); err != nil {
				return err
			}
			f.Current = name
			if err := f.write(); err != nil {
				return fmt.Errorf("writing contexts: %w", err)
			}
			_, err = fmt.Fprintf(c.App.Writer, "using %s\n", name)
			return err
		},
	}
}
