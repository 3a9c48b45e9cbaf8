package ctl

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
)

func encryptionEnableCommand() *cli.Command {
	return &cli.Command{
		Name:  "enable",
		Usage: "allow new nodes with a master key to join an unencrypted cluster",
		Description: `An unencrypted cluster rejects a new node that has a master key, because the key or the bucket may be
misconfigured. Run this command before replacing the machines with new ones that have the key. Encryption
starts, irreversibly, once every process has the key. You don't need this command if you restart the
nodes under their existing names.

  netsyctl encryption enable --bucket s3://name/prefix --encryption-key master.key`,
		Flags:  []cli.Flag{clusterFileFlag(), outputFlag()},
		Action: runEncryptionEnable,
	}
}

func runEncryptionEnable(c *cli.Context) error {
	b, err := openActiveBucket(c)
	if err != nil {
		return err
	}
	master, err := keyring.ParseMaster(b.key)
	if err != nil {
		return err
	}
	if master == nil {
		return wrongUse("no master key: pass one with --encryption-key; netsyctl encryption generate makes one")
	}
	ring, err := keyring.Confirm(c.Context, b.store, master)
	if err != nil {
		return err
	}
	out := &keysOutput{OpenedWith: ring.MasterID(), done: fmt.Sprintf("new nodes may join the cluster in %s with %s", b.store, master)}
	return out.show(c, b)
}

func encryptionCancelCommand() *cli.Command {
	return &cli.Command{
		Name:  "cancel",
		Usage: "remove the keyring of a bucket in which no file is encrypted",
		Description: `Cancels pending encryption, or removes a keyring that was added to an unencrypted cluster by mistake. No
key is needed. The command fails if any file is encrypted or a process is running with a key. The
credentials must allow deleting keyring.json and the locks in leader/.

  netsyctl encryption cancel --bucket s3://name/prefix`,
		Flags:  []cli.Flag{clusterFileFlag(), outputFlag()},
		Action: runEncryptionCancel,
	}
}

func runEncryptionCancel(c *cli.Context) error {
	b, err := openActiveBucket(c)
	if err != nil {
		return err
	}
	if err := keyring.Cancel(c.Context, b.store); err != nil {
		return err
	}
	out := &keysOutput{done: fmt.Sprintf("%s has no keyring any more, and its processes can start without a key", b.store)}
	return out.show(c, b)
}

// openActiveBucket opens the chosen bucket for a command without arguments. It rejects copies and empty or retired
// buckets.
func openActiveBucket(c *cli.Context) (*clusterBucket, error) {
	if err := noArgs(c); err != nil {
		return nil, err
	}
	b, err := openBucket(c)
	if err != nil {
		return nil, err
	}
	if _, err := b.reg.Cluster(c.Context); err != nil {
		return nil, fmt.Errorf("looking for the cluster in %s: %w", b.store, err)
	}
	return b, nil
}
