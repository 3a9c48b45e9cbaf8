package ctl

import (
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/pkg/config"
)

func configValidateCommand() *cli.Command {
	return &cli.Command{
		Name:      "validate",
		Usage:     "check a cluster file and report all errors",
		ArgsUsage: "FILE",
		Description: `netsy-node --validate also checks a node's environment.

  netsyctl config validate cluster.jsonc
  netsyctl config validate --bucket s3://name/prefix overrides.jsonc`,
		Flags: []cli.Flag{outputFlag(), &cli.StringFlag{Name: "bucket", Usage: "treat FILE as overrides for this bucket's defaults, as netsy-node --bucket does"}},
		Action: func(c *cli.Context) error {
			name, err := oneArg(c, "FILE")
			if err != nil {
				return err
			}
			b, err := fsutil.ReadLimited(name, config.MaxFileSize)
			if err != nil {
				return &inconclusiveError{err}
			}
			if bucket := c.String("bucket"); bucket != "" {
				_, err = config.ForBucket(bucket, name)
			} else {
				_, err = config.Parse(name, b)
			}
			return showValidation(c, name, err)
		},
	}
}

type validation struct {
	File     string          `json:"file"`
	Valid    bool            `json:"valid"`
	Problems config.Problems `json:"problems"`
}

// showValidation prints the validation result. If there are problems, it also returns a summary error.
func showValidation(c *cli.Context, name string, err error) error {
	v := validation{File: name, Valid: err == nil, Problems: config.Problems{}}
	if err != nil && !errors.As(err, &v.Problems) {
		return &inconclusiveError{err}
	}
	shown := show(c, v, func(w io.Writer) {
		for _, p := range v.Problems {
			row(w, p.String())
		}
		if v.Valid {
			row(w, name+": valid")
		}
	})
	if shown == nil && !v.Valid {
		return fmt.Errorf("%s: %s", name, text.Plural(len(v.Problems), "problem"))
	}
	return shown
}
