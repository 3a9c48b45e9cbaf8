package server

import (
	"fmt"
	"os"
	"path/filepath"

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
	create := advice.Netsyctl("init")
	if key := proc.Cluster.Encryption.Key; key != "" {
		if _, err := os.Stat(key); err == nil { // a file; the operator's shell has another working directory
			key, _ = filepath.Abs(key)
		}
		create = append(create, "--encryption-key", key)
	}
	return fmt.Errorf("%w. If your cluster exists, check the bucket's name and prefix; if they are right, see docs/guides/lost-bucket.md. "+
		"To replace an etcd, first follow it, import it or start the cutover. Only for a new, empty cluster, run this once: %s", err, advice.Fixed(proc.ClusterFlags()...).Line(create))
}
