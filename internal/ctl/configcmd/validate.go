package configcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/tailscale/hujson"
	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/table"
	"github.com/netsy-io/netsy/pkg/config"
)

func validateCommand() *command.Spec {
	return &command.Spec{
		Name:      "validate",
		Usage:     "check a cluster file and report all errors",
		ArgsUsage: "FILE",
		Description: `netsy-node --validate also checks a node's environment.

  netsyctl config validate cluster.jsonc
  netsyctl config validate --bucket s3://name/prefix overrides.jsonc`,
		Shared: command.Output,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "bucket", Usage: "treat FILE as overrides for this bucket's defaults, as netsy-node --bucket does"},
		},
		IsCheck: true,
		Run:     runValidate,
	}
}

func runValidate(c *command.Call) (command.Result, error) {
	name := c.Arg()
	b, err := fsutil.ReadLimited(name, config.MaxFileSize)
	if err != nil {
		return nil, err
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
	return validated(name, append(notes, fileNotes(b, cluster)...), err)
}

// Validation is the output of config validate.
type Validation struct {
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

// validated returns the result for a file. If there are problems, it also returns a summary error.
func validated(name string, notes []string, err error) (command.Result, error) {
	v := Validation{Notes: notes, File: name, Valid: err == nil, Problems: config.Problems{}}
	if err != nil && !errors.As(err, &v.Problems) {
		return nil, err
	}
	result := command.WithTable(v, func(w io.Writer) {
		for _, p := range v.Problems {
			table.Row(w, p.String())
		}
		if v.Valid {
			table.Row(w, name+": valid")
		}
		for _, note := range v.Notes {
			table.Row(w, "note: "+note)
		}
	})
	return result, command.Problems(name, len(v.Problems))
}
