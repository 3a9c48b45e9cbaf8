package setupcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

// DataDir declares netsyctl data-dir.
func DataDir() *command.Spec {
	return &command.Spec{
		Name:  "data-dir",
		Usage: "work on the data directory of a stopped node",
		Description: `The data directory is the node's --data-dir. No bucket and no certificate are needed.

  netsyctl data-dir unused /var/lib/netsy`,
		Subcommands: []*command.Spec{{
			Name:      "unused",
			Usage:     "check that a node has never stored data in its directory",
			ArgsUsage: "DIRECTORY",
			Description: `It exits with 0 after a failed first start, and with 1 if the directory may hold data.

  netsyctl data-dir unused /var/lib/netsy`,
			Run: runUnused,
		}},
	}
}

func runUnused(c *command.Call) (command.Result, error) {
	dir := c.Arg()
	if _, err := os.ReadDir(dir); err != nil {
		return nil, err
	}
	_, err := os.Stat(filepath.Join(dir, disklog.SetAsideDir))
	if !errors.Is(err, os.ErrNotExist) || admission.MayHoldData(c.Context, dir) {
		return nil, fmt.Errorf("%s may hold data: keep it unless its node has exited with status 0", dir)
	}
	fmt.Fprintln(c.Stdout, dir, "is unused")
	return nil, nil
}
