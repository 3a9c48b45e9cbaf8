package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/migrate/remote"
)

// EtcdFlags returns the flags by which every command reaches etcd, given the help of --endpoints.
// The CLI library doesn't read their variables, so IsSet is true only for a flag that was typed.
func EtcdFlags(endpoints string) []cli.Flag { return etcdFlags(endpoints, "from", "endpoints") }

// EtcdDestinationFlags is like EtcdFlags for a command that writes keys, where --from would name the
// opposite of what it does.
func EtcdDestinationFlags(endpoints string) []cli.Flag { return etcdFlags(endpoints, "endpoints") }

func etcdFlags(endpoints, name string, aliases ...string) []cli.Flag {
	credential := func(name, usage string) cli.Flag {
		return &cli.StringFlag{Name: name, Usage: flags.IfEmpty(usage, "the variable is ignored") + " [$" + etcdVariable(name) + "]"}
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
	if variable := c.endpointsVariable(); variable != "" {
		return os.Getenv(variable)
	}
	return c.String("endpoints")
}

// endpointsVariable returns the name of the variable that supplies the endpoints, or "".
func (c *Call) endpointsVariable() string {
	for _, variable := range []string{"NETSY_FOLLOW_ETCD", etcdVariable("endpoints")} {
		if !c.IsSet("endpoints") && os.Getenv(variable) != "" {
			return variable
		}
	}
	return ""
}

const userVariable = "ETCDCTL_USER"

// etcdUser returns the value for Config.SetUser.
func (c *Call) etcdUser() string {
	typed, variable := c.String("user"), os.Getenv(userVariable)
	name, _, _ := strings.Cut(variable, ":")
	_, hasPassword := os.LookupEnv(remote.PasswordVariable)
	switch {
	case typed != "" && typed == name && !hasPassword: // a suggested command omits the password, which the variable may have
		return variable
	case c.IsSet("user"):
		return typed
	}
	return variable
}

// passwordInUserVariable reports whether ETCDCTL_USER has both the user and the password of config.
func (c *Call) passwordInUserVariable(config remote.Config) bool {
	return config.User != "" && os.Getenv(userVariable) == config.User+":"+config.Password
}

// NamesEtcd reports whether a flag or a variable has etcd's endpoints.
func (c *Call) NamesEtcd() bool { return c.etcdEndpoints() != "" }

// EtcdConfig reads EtcdFlags and their variables. A shell may have those for another server, so a
// variable that can't apply is ignored, whereas such a flag is refused.
func (c *Call) EtcdConfig() (remote.Config, error) {
	c.configuredEtcd = true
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
	if err := config.SetUser(c.etcdUser()); err != nil && c.IsSet("user") {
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

// A tlsFile is the value of one of the flags that name a file.
type tlsFile struct{ flag, path string }

func tlsFiles(config remote.Config) []tlsFile {
	return []tlsFile{{"cacert", config.CACert}, {"cert", config.Cert}, {"key", config.Key}}
}

// EtcdCredentials repeats the credentials of EtcdConfig for a suggested command of netsyctl. It
// omits the password, which that command reads from ETCDCTL_USER or ETCDCTL_PASSWORD.
func (c *Call) EtcdCredentials() (words []string) {
	config, _ := c.EtcdConfig() // a command that suggests another has connected already
	add := func(flag, value string) {
		cancelsVariable := c.IsSet(flag) && os.Getenv(etcdVariable(flag)) != ""
		if value != "" || cancelsVariable {
			words = append(words, "--"+flag, value)
		}
	}
	for _, file := range tlsFiles(config) {
		add(file.flag, absolute(file.path))
	}
	// Beside --user, the suggested command would take its password from ETCDCTL_PASSWORD.
	_, hasOtherPassword := os.LookupEnv(remote.PasswordVariable)
	if !hasOtherPassword || !c.passwordInUserVariable(config) {
		add("user", config.User)
	}
	return words
}

// Etcdctl returns a suggested command of etcdctl, with the credentials of EtcdConfig. etcdctl refuses
// a flag whose variable is set too, so the command unsets this shell's variables for its flags.
func (c *Call) Etcdctl(endpoints string, args ...string) []string {
	config, _ := c.EtcdConfig()
	words := slices.Concat([]string{"etcdctl"}, args, []string{"--endpoints", endpoints})
	unwanted := []string{etcdVariable("endpoints")}
	for _, file := range tlsFiles(config) {
		unwanted = append(unwanted, etcdVariable(file.flag))
		if file.path != "" {
			words = append(words, "--"+file.flag, absolute(file.path))
		}
	}
	if c.passwordInUserVariable(config) {
		// The password must not be printed, so ETCDCTL_USER stays. Beside ETCDCTL_PASSWORD, etcdctl
		// would take all of it for the name.
		unwanted = append(unwanted, remote.PasswordVariable)
	} else {
		unwanted = append(unwanted, userVariable)
		if config.User != "" {
			words = append(words, "--user", config.User)
		}
	}
	var unset []string
	for _, variable := range unwanted {
		if os.Getenv(variable) != "" {
			unset = append(unset, "-u", variable)
		}
	}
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
