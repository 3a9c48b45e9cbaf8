package backupcmd

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/etcd/remote"
)

// passwordVariable supplies the password if --user has none, as it does for etcdctl.
const passwordVariable = "ETCDCTL_PASSWORD"

// etcdFlags returns the credentials for the server that --from names.
func etcdFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "cacert", Usage: "with --from: its CA (default: the system's)"},
		&cli.StringFlag{Name: "cert", Usage: "with --from: the client's certificate"},
		&cli.StringFlag{Name: "key", Usage: "with --from: the key of --cert"},
		&cli.StringFlag{Name: "user", Usage: "with --from: `NAME:PASSWORD` for etcd's Auth, or NAME with " + passwordVariable},
	}
}

// etcdConfig reads etcdFlags.
func etcdConfig(c *command.Call, endpoints ...string) (remote.Config, error) {
	config := remote.Config{Endpoints: endpoints, CACert: c.String("cacert"), Cert: c.String("cert"), Key: c.String("key")}
	if err := config.Check(); err != nil {
		return config, command.WrongUse("--from: %w", err)
	}
	var given bool
	config.User, config.Password, given = strings.Cut(c.String("user"), ":")
	if !given {
		config.Password, given = os.LookupEnv(passwordVariable)
	}
	if config.User != "" && !given {
		return config, command.WrongUse("--user wants NAME:PASSWORD, or the password in %s", passwordVariable)
	}
	return config, nil
}

// connectEtcd returns a client for the members that --from lists.
func connectEtcd(c *command.Call) (*remote.Client, error) {
	config, err := etcdConfig(c, strings.Split(c.String("from"), ",")...)
	if err != nil {
		return nil, err
	}
	return remote.New(config)
}

// etcdCredentials repeats etcdFlags for a suggested command, without the password.
func etcdCredentials(c *command.Call) (words []string) {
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
