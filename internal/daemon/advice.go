package daemon

import (
	"cmp"
	"path/filepath"

	"github.com/netsy-io/netsy/internal/base/shell"
	"github.com/netsy-io/netsy/pkg/config"
)

// namingCluster adds the process's cluster to the netsyctl commands that err advises.
func namingCluster(err error, proc *config.Process) error {
	return shell.CompleteError(err, func([]string) (flags []string) {
		if proc.Bucket != "" {
			flags = append(flags, "--bucket", proc.Cluster.Storage.FullURL(proc.Bucket))
		}
		if proc.ConfigFile != "" {
			abs, _ := filepath.Abs(proc.ConfigFile)
			flags = append(flags, "--config", cmp.Or(abs, proc.ConfigFile))
		}
		return flags
	})
}
