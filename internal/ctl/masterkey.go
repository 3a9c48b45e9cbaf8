package ctl

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func masterKeyFlag() cli.Flag {
	return &cli.StringFlag{Name: "encryption-key", EnvVars: []string{"NETSY_ENCRYPTION_KEY"},
		Usage: "the master key of an encrypted cluster: a key `FILE`, or unix:// and the socket of a KMS plugin"}
}

// masterSetting returns the master key that the command line, the context or the environment names, in this order. It
// goes before the cluster file's.
func masterSetting(c *cli.Context) string {
	x, _ := chosen(c) // its error is reported where the cluster is opened
	if c.String("dir") != "" {
		x = contextOfFiles{}
	}
	return cmp.Or(typed(c, "encryption-key", "NETSY_ENCRYPTION_KEY"), x.EncryptionKey, c.String("encryption-key"))
}

// newBucket returns the bucket of a cluster file, without its keys.
func newBucket(file *config.Cluster, st objectstore.Store) *bucket {
	return &bucket{clusterID: file.ClusterID, etcdAPI: file.EtcdAPI, key: file.Encryption.Key, store: st, reg: registry.New(st, file.ClusterID)}
}

// givenKey returns the master key of the bucket that the flags name, or "".
func givenKey(c *cli.Context) string {
	if key := masterSetting(c); key != "" {
		return key
	}
	if settings, err := sourceSettings(c); err == nil {
		return settings.Encryption.Key
	}
	return ""
}

// warnIfUnproven warns if a master key is given for a bucket without a usable keyring. Whoever replaces all files by plain
// ones would also remove the keyring, which is what has plain files refused.
func warnIfUnproven(c *cli.Context, st objectstore.Store) {
	if givenKey(c) == "" {
		return
	}
	if _, err := keyring.Of(c.Context, st); errors.Is(err, keyring.ErrNoKeyring) || errors.Is(err, keyring.ErrDamaged) {
		fmt.Fprintf(c.App.ErrWriter, "warning: a master key is given, but it proves nothing about the plain files in %s: %v\n", st, err)
	}
}
