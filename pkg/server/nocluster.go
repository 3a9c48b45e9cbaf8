package server

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/server/admission"
)

func (o Options) initial() admission.Initial {
	if o.Initial == nil {
		return admission.Initial{}
	}
	return *o.Initial
}

// mayBegin reports whether the server may begin an empty cluster.
func (o Options) mayBegin() bool {
	return o.initial().MayBegin(o.Settings.Cluster.Storage.Provider == config.ProviderFile)
}

// adviseInit adds the next steps to admission.ErrNoCluster. The command comes last, because it is the wrong step for an
// operator who has mistyped the prefix or lost the bucket's contents.
func (proc *process) adviseInit(err error) error {
	first, keyFlags := AdviseKey(proc.Process)
	create := append(advice.Netsyctl("init"), keyFlags...)
	return fmt.Errorf("%w. If your cluster exists, check the bucket's name and prefix; if they are right, see docs/recover/lost-disks-or-bucket.md. "+
		"To replace an etcd, first follow it, import it or start the cutover. Only for a new, empty cluster, %srun this once: %s",
		err, first, advice.Fixed(proc.ClusterFlags()...).Line(create))
}
