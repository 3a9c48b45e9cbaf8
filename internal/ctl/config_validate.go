package ctl

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/tailscale/hujson"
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
			var cluster *config.Cluster
			var notes []string
			switch bucket := c.String("bucket"); {
			case bucket != "":
				cluster, err = config.ForBucket(bucket, name)
			case onlyOverrides(b):
				cluster, err = config.ForBucket("/any", name)
				notes = []string{"it has no cluster_id and no storage, so it works only together with --bucket"}
			default:
				cluster, err = config.Parse(name, b)
			}
			return showValidation(c, name, append(notes, fileNotes(b, cluster)...), err)
		},
	}
}

type validation struct {
	File     string          `json:"file"`
	Valid    bool            `json:"valid"`
	Problems config.Problems `json:"problems"`
	Notes    []string        `json:"notes,omitempty"`
}

// onlyOverrides reports whether a file has fields, but none of those that are required without --bucket.
func onlyOverrides(content []byte) bool {
	var fields map[string]any
	plain, _ := hujson.Standardize(bytes.Clone(content)) // the parser reports a syntax error later
	return json.Unmarshal(plain, &fields) == nil && len(fields) > 0 && fields["cluster_id"] == nil && fields["storage"] == nil
}

// fileNotes returns the effects of a valid file that its author may not expect. cluster is nil for
// an invalid one.
func fileNotes(content []byte, cluster *config.Cluster) (notes []string) {
	if cluster == nil {
		return nil
	}
	var off []string
	for _, name := range []string{"restore_window", "keep_daily"} {
		if cluster.Get("snapshot."+name) == "0" && !bytes.Contains(content, []byte(`"`+name+`"`)) {
			off = append(off, "snapshot."+name)
		}
	}
	if len(off) > 0 {
		notes = append(notes, "snapshot.keep and snapshot.retention turn off "+strings.Join(off, " and ")+
			", so undo and restore reach back only about an hour: add what you need to the file")
	}
	return notes
}

// showValidation prints the validation result. If there are problems, it also returns a summary error.
func showValidation(c *cli.Context, name string, notes []string, err error) error {
	v := validation{Notes: notes, File: name, Valid: err == nil, Problems: config.Problems{}}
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
		for _, note := range v.Notes {
			row(w, "note: "+note)
		}
	})
	if shown == nil && !v.Valid {
		return fmt.Errorf("%s: %s", name, text.Plural(len(v.Problems), "problem"))
	}
	return shown
}
