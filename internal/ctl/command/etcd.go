package command

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/etcd/remote"
)

// EtcdFlags returns the flags by which every command reaches etcd, given the help of --endpoints.
// The CLI library doesn't read their variables, so IsSet is true only for a flag that was typed.
func EtcdFlags(endpoints string) []cli.Flag { return etcdFlags(endpoints, "from", "endpoints") }

// EtcdDestinationFlags is like EtcdFlags for a command that writes keys, where --from would name the
// opposite of what it does.
func EtcdDestinationFlags(endpoints string) []cli.Flag { return etcdFlags(endpoints, "endpoints") }

func etcdFlags(endpoints, name string, aliases ...string) []cli.Flag {
	credential := func(name, usage string) cli.Flag {
		return &cli.StringFlag{Name: name, Usage: usage + " [$" + etcdVariable(name) + "]"}
	}
	return []cli.Flag{
		&cli.StringFlag{Name: name, Aliases: aliases, Usage: endpoints},
		credential("cacert", "etcd's CA (default: the system's)"),
		credential("cert", "a client certificate for etcd"),
		credential("key", "the key of --cert"),
		credential("user", "`NAME:PASSWORD` for etcd's Auth, or NAME with "+remote.PasswordVariable),
	}
}

// EndpointsUsage is the help of --endpoints for a command that doesn't insist on the flag.
const EndpointsUsage = "the `URLS` of etcd's members, with commas [$NETSY_FOLLOW_ETCD, $ETCDCTL_ENDPOINTS]"

func etcdVariable(flag string) string { return "ETCDCTL_" + strings.ToUpper(flag) }

func (c *Call) etcdSetting(flag string) string {
	if c.IsSet(flag) {
		return c.String(flag)
	}
	return os.Getenv(etcdVariable(flag))
}

func (c *Call) etcdEndpoints() string {
	if c.IsSet("endpoints") {
		return c.String("endpoints")
	}
	return cmp.Or(os.Getenv("NETSY_FOLLOW_ETCD"), os.Getenv(etcdVariable("endpoints")))
}

// NamesEtcd reports whether a flag or a variable has etcd's endpoints.
func (c *Call) NamesEtcd() bool { return c.etcdEndpoints() != "" }

// EtcdConfig reads EtcdFlags and their variables. A shell may have those for another server, so a
// variable that can't apply is ignored, whereas such a flag is refused.
func (c *Call) EtcdConfig() (remote.Config, error) {
	config := remote.Config{CACert: c.etcdSetting("cacert"), Cert: c.etcdSetting("cert"), Key: c.etcdSetting("key")}
	if !c.NamesEtcd() {
		return config, c.SeeHelp("which etcd? name its members in --endpoints")
	}
	config.SetEndpoints(c.etcdEndpoints())
	if !slices.ContainsFunc(config.Endpoints, func(url string) bool { return strings.HasPrefix(url, "https:") }) {
		config.CACert, config.Cert, config.Key = c.String("cacert"), c.String("cert"), c.String("key")
	}
	if err := config.Check(); err != nil {
		return config, WrongUse("%w", err)
	}
	if err := config.SetUser(c.etcdSetting("user")); err != nil && c.IsSet("user") {
		return config, WrongUse("%w", err)
	}
	return config, nil
}

// ConnectEtcd returns a client for EtcdConfig.
func (c *Call) ConnectEtcd() (*remote.Client, error) {
	config, err := c.EtcdConfig()
	if err != nil {
		return nil, err
	}
	return remote.New(config)
}

// EtcdEndpoints returns the URLs of EtcdConfig for a suggested command, or nil if that fails.
func (c *Call) EtcdEndpoints() []string {
	config, err := c.EtcdConfig()
	if err != nil {
		return nil
	}
	return config.Endpoints
}

// EtcdUser returns the user of EtcdConfig, or "".
func (c *Call) EtcdUser() string {
	config, _ := c.EtcdConfig()
	return config.User
}

// EtcdCredentials repeats the credentials of EtcdConfig, without the password, so that a suggested
// command of netsyctl works in any shell.
func (c *Call) EtcdCredentials() (words []string) {
	config, _ := c.EtcdConfig() // a command that suggests another has connected already
	add := func(flag, value string) {
		if value != "" {
			words = append(words, "--"+flag, value)
		}
	}
	add("cacert", absolute(config.CACert))
	add("cert", absolute(config.Cert))
	add("key", absolute(config.Key))
	add("user", config.User)
	return words
}

// Etcdctl returns a suggested command of etcdctl, with EtcdCredentials. It unsets this shell's
// variables for those flags, because etcdctl refuses to have both.
func (c *Call) Etcdctl(endpoints string, args ...string) []string {
	var unset []string
	for _, flag := range []string{"endpoints", "cacert", "cert", "key", "user"} {
		if variable := etcdVariable(flag); os.Getenv(variable) != "" {
			unset = append(unset, "-u", variable)
		}
	}
	words := slices.Concat([]string{"etcdctl"}, args, []string{"--endpoints", endpoints}, c.EtcdCredentials())
	if len(unset) == 0 {
		return words
	}
	return slices.Concat([]string{"env"}, unset, words)
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}
