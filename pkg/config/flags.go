package config

import (
	"os"

	"github.com/urfave/cli/v2"
)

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
		// Defaults are Resolve's, so that an empty variable has them too.
		text := s.def
		if text == "" && s.required&program == 0 {
			text = s.defText
		}
		flags = append(flags, &cli.StringFlag{Name: s.flag, EnvVars: []string{s.env}, Usage: s.doc, DefaultText: text})
	}
	return append(flags,
		&cli.BoolFlag{Name: "validate", Usage: "check the settings, the cluster file and the certificate, say what is wrong with them, and exit"},
		&cli.BoolFlag{Name: "check", Usage: "validate, and try whether the bucket, this process's ports and the cluster's other processes can be used, and exit"})
}

// FromFlags is Resolve for a command that has Flags. It also looks for variables that are none.
func FromFlags(program Program, c *cli.Context) (*Process, error) {
	get := func(flag string) string {
		if !c.IsSet(flag) && settingOf(flag).isSwitch {
			return "" // a switch has a value also when it wasn't given
		}
		return c.String(flag)
	}
	return resolve(program, get, os.Environ())
}
