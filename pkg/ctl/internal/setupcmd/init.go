package setupcmd

import (
	"io"

	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
)

// Init declares netsyctl init.
func Init() *command.Spec {
	return &command.Spec{
		Name:  "init",
		Usage: "create a new, empty cluster in a bucket",
		Description: `Run it once for each cluster, before or after you start the nodes. Until then they wait, so a machine
with a mistyped prefix never serves an empty store. Keep it out of whatever runs again, such as a unit
or user data. It changes nothing, and fails, unless the prefix is empty. If a cluster is there, it
exits with 4.

A remote bucket needs a master key, or --allow-unencrypted. To begin with existing data, use restore or
import instead.

  netsyctl encryption generate master.key
  netsyctl init --bucket s3://my-bucket/prod --encryption-key master.key`,
		Shared: command.Cluster | command.Unencrypted | command.Output,
		Run:    runInit,
	}
}

// initResult is the output of init.
type initResult struct {
	Store     string `json:"store"`
	Encrypted bool   `json:"encrypted"`
}

func runInit(c *command.Call) (command.Result, error) {
	b, err := c.OpenBucketOr(target.Create)
	if err != nil {
		return nil, err
	}
	master, err := keyring.ParseMaster(b.MasterKey)
	if err != nil {
		return nil, err
	}
	if err := newbucket.Init(c.Context, b.Store, master, c.Secrecy(b), c.Progress); err != nil {
		return nil, err
	}
	return &initResult{Store: b.Store.String(), Encrypted: master != nil}, nil
}

func (r *initResult) Table(w io.Writer) {
	table.Row(w, "created:", "an empty cluster in "+r.Store)
	if r.Encrypted {
		table.Row(w, "encrypted:", "yes; keep a copy of the master key, without which the data is lost")
		table.Row(w, "next:", "start the nodes with this bucket and that key; those that are waiting begin by themselves")
		return
	}
	table.Row(w, "encrypted:", "no")
	table.Row(w, "next:", "start the nodes with this bucket; those that are waiting begin by themselves")
}
