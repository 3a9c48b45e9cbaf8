package daemon

import (
	"github.com/netsy-io/netsy/internal/base/shell"
	"github.com/netsy-io/netsy/pkg/config"
)

// namingCluster adds the process's cluster to the netsyctl commands that err advises.
func namingCluster(err error, proc *config.Process) error {
	return shell.CompleteError(err, shell.Flags(proc.ClusterFlags()...))
}
