package server

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
)

// setReplacedDataAside empties the data directory if it has the data of the cluster that a restore has replaced. The
// saved keyring goes with the data, because the restored cluster has its own.
func (proc *process) setReplacedDataAside() error {
	old := proc.decision.Replaced
	if old == nil {
		return nil
	}
	dir, err := disklog.SetReplacedAside(proc.DataDir, keyring.Key)
	if err != nil {
		return fmt.Errorf("a restore has replaced the cluster whose data is in %s, so move that data away: %w", proc.DataDir, err)
	}
	proc.log.Warn("a restore has replaced this node's cluster, so its data was set aside; delete that directory when you no longer want it",
		"event", logevent.ReplacedSetAside, "directory", dir, "old_bucket", old.Bucket)
	return nil
}

// savedKeyringDir returns the directory whose saved keyring must agree with the bucket's, or "" if there is none.
func (proc *process) savedKeyringDir() string {
	if proc.decision.Replaced != nil {
		return ""
	}
	return proc.DataDir
}
