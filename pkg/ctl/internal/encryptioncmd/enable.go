package encryptioncmd

import (
	"fmt"

	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
)

func enableCommand() *command.Spec {
	return &command.Spec{
		Name:  "enable",
		Usage: "allow new nodes with a master key to join an unencrypted cluster",
		Description: `An unencrypted cluster rejects a new node that has a master key, because the key or the bucket may be
misconfigured. Run this command before replacing the machines with new ones that have the key. Encryption
starts, irreversibly, once every process has the key. You don't need this command if you restart the
nodes under their existing names.

  netsyctl encryption enable --bucket s3://name/prefix --encryption-key master.key`,
		Shared: command.Cluster | command.Output,
		Run:    inActiveBucket(runEnable),
	}
}

func runEnable(c *command.Call, b *command.Bucket) (command.Result, error) {
	master, err := keyring.ParseMaster(b.MasterKey)
	if err != nil {
		return nil, err
	}
	if master == nil {
		return nil, command.WrongUse("no master key: pass one with --encryption-key; netsyctl encryption generate makes one")
	}
	ring, err := keyring.Confirm(c.Context, b.Store, master)
	if err != nil {
		return nil, err
	}
	out := &KeysOutput{OpenedWith: ring.MasterID(), done: fmt.Sprintf("new nodes may join the cluster in %s with %s", b.Store, master)}
	return out.withStatus(c, b)
}

func cancelCommand() *command.Spec {
	return &command.Spec{
		Name:  "cancel",
		Usage: "remove the keyring of a bucket in which no file is encrypted",
		Description: `Cancels pending encryption, or removes a keyring that was added to an unencrypted cluster by mistake. No
key is needed. The command fails if any file is encrypted or a process is running with a key. The
credentials must allow deleting keyring.json and the locks in leader/.

  netsyctl encryption cancel --bucket s3://name/prefix`,
		Shared: command.Cluster | command.Output,
		Run:    inActiveBucket(runCancel),
	}
}

func runCancel(c *command.Call, b *command.Bucket) (command.Result, error) {
	if err := keyring.Cancel(c.Context, b.Store); err != nil {
		return nil, err
	}
	out := &KeysOutput{done: fmt.Sprintf("%s has no keyring any more, and its processes can start without a key", b.Store)}
	return out.withStatus(c, b)
}

// inActiveBucket is like command.InBucket, but rejects copies and empty or retired buckets.
func inActiveBucket(run func(*command.Call, *command.Bucket) (command.Result, error)) command.Run {
	return command.InBucket(func(c *command.Call, b *command.Bucket) (command.Result, error) {
		if _, err := b.Registry.Cluster(c.Context); err != nil {
			return nil, fmt.Errorf("looking for the cluster in %s: %w", b.Store, err)
		}
		return run(c, b)
	})
}
