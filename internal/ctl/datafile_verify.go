package ctl

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/text"
)

func datafileVerifyCommand() *cli.Command {
	return &cli.Command{
		Name:      "verify",
		Usage:     "check the integrity of data files",
		ArgsUsage: "FILE...",
		Description: `Checks each file independently. To also check for gaps between files, use netsyctl bucket verify.

  netsyctl bucket datafile verify chunks/*.netsy`,
		Flags: append(datafileFlags(), outputFlag()),
		Action: func(c *cli.Context) error {
			if c.NArg() == 0 {
				return wrongUse("want at least one argument, FILE (see %s --help)", c.Command.HelpName)
			}
			return verifyDataFiles(c)
		},
	}
}

type verdictRow struct {
	File    string `json:"file"`
	Intact  bool   `json:"sound"`
	Problem string `json:"problem,omitempty"`
}

func verifyDataFiles(c *cli.Context) error {
	list, bad := []verdictRow{}, 0
	for _, name := range c.Args().Slice() {
		v := verdictRow{File: name}
		x, err := inspectDataFile(c, name)
		switch {
		case isDamage(err):
			v.Problem = err.Error()
		case err != nil:
			return &inconclusiveError{err}
		default:
			v.Problem = x.Problem
		}
		if v.Intact = v.Problem == ""; !v.Intact {
			bad++
		}
		list = append(list, v)
	}
	err := show(c, list, func(w io.Writer) {
		for _, v := range list {
			if v.Intact {
				row(w, v.File, "intact")
			} else {
				row(w, v.File, "NOT INTACT", v.Problem)
			}
		}
	})
	if err == nil && bad > 0 {
		err = fmt.Errorf("%d of %s not intact", bad, text.Plural(len(list), "file"))
	}
	return err
}
