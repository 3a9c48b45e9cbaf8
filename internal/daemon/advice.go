package daemon

import (
	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/pkg/config"
)

// namingCluster adds the process's cluster to the netsyctl commands that err advises.
func namingCluster(err error, proc *config.Process) error {
	return text.CompleteError(err, text.FixedFlags(proc.ClusterFlags()...))
}
