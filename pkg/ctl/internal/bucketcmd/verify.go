package bucketcmd

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/observe"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/history/verify"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

func verifyCommand() *command.Spec {
	return &command.Spec{
		Name:  "verify",
		Usage: "download a whole bucket and check its integrity",
		Description: `Checks that every object is intact, the log has no gaps, each snapshot matches the log, and the metadata
documents are consistent. It changes nothing and is safe to run on a live cluster.

It downloads everything, and snapshots twice, which may incur charges. Most of that data is kept only for
restores; --recent skips it. Without the master key of an encrypted bucket, only the documents and file
headers are checked.

Exit status: 0 no errors (warnings are possible), 1 errors or no data at all, 2 unreadable.

  netsyctl bucket verify --bucket s3://prod/netsy
  netsyctl bucket verify --bucket /backup/bucket`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "recent", Usage: "check only what the cluster needs to run: the two newest snapshots, and the log from the older one on"},
			&cli.StringFlag{Name: "temp-dir", Usage: "directory for a cache of up to 1 GiB, used only if the log must be read again (default: the system's)"},
		},
		IsCheck: true,
		Run:     command.InBucket(runVerify),
	}
}

func runVerify(c *command.Call, b *command.Bucket) (command.Result, error) {
	past.WarnIfUnproven(c, b.Store)
	c.Progress.Step("reading %s", b.Store)
	spool := replay.NewDormantSpool(b.Store, c.TempDir()) // damage makes it start over
	defer spool.Discard()
	r, err := verify.Run(c.Context, verify.Options{
		Store:     spool,
		ClusterID: b.ClusterID,
		NeedsData: true,
		Recent:    c.Bool("recent"),
		Advice:    c.Advice,
		Progress:  func(at verify.Progress) { c.Progress.At("bytes", at.Bytes, at.OfBytes) },
	})
	if err != nil {
		return nil, err
	}
	shown := VerifyOutput{Store: b.Store.String(), Intact: r.Intact(), Report: r, name: c.Target.Name()}
	if r.Count(verify.Error) > 0 {
		shown.Diagnosis = observe.DiagnoseObjects(c, spool)
	}
	return &shown, shown.verdict()
}

// VerifyOutput is the output of bucket verify.
type VerifyOutput struct {
	Store  string `json:"store"`
	Intact bool   `json:"sound"`
	verify.Report
	Diagnosis []findings.Finding `json:"diagnosis,omitempty"` // explains the errors, in the same form as status

	name string
}

func (v *VerifyOutput) verdict() error {
	if n := v.Count(verify.Error); n > 0 {
		return fmt.Errorf("%s is not intact: %s", v.Store, text.Plural(n, "error"))
	}
	if v.Unread != "" {
		err := fmt.Errorf("only the documents and the headers in %s were checked: %s", v.Store, v.Unread)
		return command.Inconclusive(err)
	}
	return nil
}

func (v *VerifyOutput) Table(w io.Writer) {
	verdict := "not intact"
	if v.Intact {
		verdict = "intact"
	} else if v.Count(verify.Error) == 0 {
		verdict = "unknown without the key"
	}
	t := v.Totals
	table.Cluster(w, v.name, v.ClusterID, v.Store)
	table.Row(w, "objects", fmt.Sprintf("%d, %s", t.Objects, text.Size(t.Bytes)))
	table.Row(w, "chunks", fmt.Sprintf("%d, and %s", t.Chunks-t.Tombstones, text.Plural(t.Tombstones, "tombstone")))
	table.Row(w, "snapshots", fmt.Sprint(t.Snapshots))
	if v.Unread == "" {
		table.Row(w, "records", fmt.Sprintf("%d, of %d keys at the end", t.Records, t.Keys))
	} else {
		table.Row(w, "records", "not read: "+v.Unread)
	}
	table.Row(w, "log", fmt.Sprintf("up to revision %d of epoch %d", t.Last, t.LastEpoch))
	table.Row(w, "verdict", fmt.Sprintf("%s: %s, %s", verdict, text.Plural(v.Count(verify.Error), "error"), text.Plural(v.Count(verify.Warning), "warning")))
	for _, f := range v.Findings {
		table.Row(w)
		table.Row(w, fmt.Sprintf("%s: %s: %s", f.Severity, f.Kind, f.Key))
		table.Row(w, "  "+f.Message)
		if f.Next != "" {
			table.Row(w, "  next: "+f.Next)
		}
	}
	table.Findings(w, v.Diagnosis)
}
