package bucketcmd

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
)

func datafileVerifyCommand() *command.Spec {
	return &command.Spec{
		Name:      "verify",
		Usage:     "check the integrity of data files",
		ArgsUsage: "FILE...",
		Description: `Checks each file independently. To also check for gaps between files, use netsyctl bucket verify.

  netsyctl bucket datafile verify chunks/*.netsy`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Flags:    []cli.Flag{KeyringFlag()},
		IsCheck:  true,
		OwnArgs:  true,
		Run:      runDatafileVerify,
	}
}

// VerdictRow is the output of datafile verify for one file.
type VerdictRow struct {
	File    string `json:"file"`
	Intact  bool   `json:"sound"`
	Problem string `json:"problem,omitempty"`
}

func runDatafileVerify(c *command.Call) (command.Result, error) {
	if len(c.Args) == 0 {
		return nil, c.SeeHelp("want at least one argument, FILE")
	}
	list, bad := []VerdictRow{}, 0
	for _, name := range c.Args {
		v := VerdictRow{File: name}
		x, err := inspectDataFile(c, name)
		switch {
		case isDamage(err):
			v.Problem = err.Error()
		case err != nil:
			return nil, err
		default:
			v.Problem = x.Problem
		}
		if v.Intact = v.Problem == ""; !v.Intact {
			bad++
		}
		list = append(list, v)
	}
	result := command.WithTable(list, func(w io.Writer) {
		for _, v := range list {
			if v.Intact {
				table.Row(w, v.File, "intact")
			} else {
				table.Row(w, v.File, "NOT INTACT", v.Problem)
			}
		}
	})
	if bad > 0 {
		return result, fmt.Errorf("%d of %s not intact", bad, text.Plural(len(list), "file"))
	}
	return result, nil
}
