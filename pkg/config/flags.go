package config

import (
	"cmp"
	"os"

	"github.com/urfave/cli/v2"
)

// helpDefaults describes the defaults that apply with --bucket, for settings whose regular default is different.
var helpDefaults = map[string]string{
	"node-id":                  "the host name with --bucket",
	"data-dir":                 "/var/lib/netsy; --bucket may fall back on ~/.local/state/netsy",
	ListenClientFlag:           defaultListener + " for root and this account, with --bucket and no CA",
	"advertise-client":         "the IP address with --bucket, else the host name",
	"advertise-peer":           "the IP address with --bucket, else the host name",
	"advertise-election":       "the IP address with --bucket, else the host name",
	"tls-ca":                   "none with --bucket, which lists the certificates",
	"tls-cert":                 "made at each start with --bucket",
	"tls-key":                  "made at each start with --bucket",
	"encryption-key":           "none, or as in the cluster file",
	"backup-bucket":            "none, or as in the cluster file",
	"accept-quorum-loss-after": "0, or as in the cluster file",
}

// Flags returns a program's flags, each with its environment variable.
func Flags(program Program) []cli.Flag {
	var flags []cli.Flag
	for i := range settings {
		s := &settings[i]
		if s.programs&program == 0 {
			continue
		}
		if s.isSwitch {
			flags = append(flags, &cli.BoolFlag{Name: s.flag, EnvVars: []string{s.env}, Usage: s.doc, Value: s.def == "true"})
			continue
		}
		// Resolve applies the defaults, because it must know which settings were given.
		text := s.defaultFor(program)
		if text == "" && s.required&program == 0 {
			text = s.defText
		}
		flags = append(flags, &cli.StringFlag{Name: s.flag, EnvVars: []string{s.env}, Usage: s.doc, DefaultText: cmp.Or(helpDefaults[s.flag], text)})
	}
	return append(flags,
		&cli.BoolFlag{Name: "validate", Usage: "check the settings, the cluster file and the certificate, report any problems, and exit"},
		&cli.BoolFlag{Name: "check", Usage: "like --validate, but also test the bucket, this process's ports and the connections to the other processes"})
}

// FromFlags calls Resolve for a command that uses Flags. It also calls CheckVariables.
func FromFlags(program Program, c *cli.Context) (*Process, error) {
	get := func(flag string) string {
		if !c.IsSet(flag) && settingOf(flag).isSwitch {
			return "" // an unset boolean flag would report its default
		}
		return c.String(flag)
	}
	return resolve(program, get, os.Environ())
}
