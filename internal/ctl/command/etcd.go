package command

import (
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/etcd/remote"
)

// EtcdFlags returns the credentials for the etcd that another flag names.
func EtcdFlags(flag string) []cli.Flag {
	with := "with --" + flag + ": "
	return []cli.Flag{
		&cli.StringFlag{Name: "cacert", Usage: with + "its CA (default: the system's)"},
		&cli.StringFlag{Name: "cert", Usage: with + "the client's certificate"},
		&cli.StringFlag{Name: "key", Usage: with + "the key of --cert"},
		&cli.StringFlag{Name: "user", Usage: with + "`NAME:PASSWORD` for etcd's Auth, or NAME with " + remote.PasswordVariable},
	}
}

// EtcdConfig reads EtcdFlags, for endpoints from the given flag.
func (c *Call) EtcdConfig(flag string, endpoints ...string) (remote.Config, error) {
	config := remote.Config{Endpoints: endpoints, CACert: c.String("cacert"), Cert: c.String("cert"), Key: c.String("key")}
	if err := config.Check(); err != nil {
		return config, WrongUse("--%s: %w", flag, err)
	}
	if err := config.SetUser(c.String("user")); err != nil {
		return config, WrongUse("%w", err)
	}
	return config, nil
}

// ConnectEtcd returns a client for the members that a flag lists.
func (c *Call) ConnectEtcd(flag string) (*remote.Client, error) {
	config, err := c.EtcdConfig(flag, strings.Split(c.String(flag), ",")...)
	if err != nil {
		return nil, err
	}
	return remote.New(config)
}

// EtcdCredentials repeats EtcdFlags for a suggested command, without the password.
func (c *Call) EtcdCredentials() (words []string) {
	for _, flag := range []string{"cacert", "cert", "key"} {
		if path, err := filepath.Abs(c.String(flag)); err == nil && c.String(flag) != "" {
			words = append(words, "--"+flag, path)
		}
	}
	if user, _, _ := strings.Cut(c.String("user"), ":"); user != "" {
		words = append(words, "--user", user)
	}
	return words
}
