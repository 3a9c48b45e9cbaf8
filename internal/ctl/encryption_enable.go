package ctl

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
)

func encryptionEnableCommand() *cli.Command {
	return &cli.Command{
		Name:  "enable",
		Usage: "let new machines bring a master key to a plain cluster",
		Description: `A new node with a key is refused by a plain cluster, because its key or its bucket may be a mistake. Run
this before you replace the machines by new ones that have the key. Encryption begins, for good, once
every process has it. If you restart the nodes under their names, you don't need this command.

  netsyctl encryption enable --bucket s3://name/prefix --encryption-key master.key`,
		Flags:  []cli.Flag{clusterFileFlag(), outputFlag()},
		Action: runEncryptionEnable,
	}
}

func runEncryptionEnable(c *cli.Context) error {
	b, err := openHome(c)
	if err != nil {
		return err
	}
	master, err := keyring.ParseMaster(b.key)
	if err != nil {
		return err
	}
	if master == nil {
		return wrongUse("which master key? name it with --encryption-key; netsyctl encryption generate makes one")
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
		Description: `Gives up encryption that is pending, or removes a keyring that came into a plain cluster by mistake. It
needs no key, and refuses if a file is encrypted or a process with a key runs. The credentials must be
allowed to delete keyring.json and the locks in leader/.

  netsyctl encryption cancel --bucket s3://name/prefix`,
		Flags:  []cli.Flag{clusterFileFlag(), outputFlag()},
		Action: runEncryptionCancel,
	}
}

func runEncryptionCancel(c *cli.Context) error {
	b, err := openHome(c)
	if err != nil {
		return err
	}
	if err := keyring.Cancel(c.Context, b.store); err != nil {
		return err
	}
	out := &keysOutput{done: fmt.Sprintf("%s has no keyring any more, and its processes can start without a key", b.store)}
	return out.show(c, b)
}

// openHome opens the chosen bucket for a command without arguments. It refuses a copy, and an empty or retired bucket.
func openHome(c *cli.Context) (*clusterBucket, error) {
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
