package backupcmd

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/encryption"
	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/ctl/recovery"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// These helpers decide how the output of restore, rescue, import and export is encrypted.

func newKeysFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "into-encryption-key",
			Usage: "encrypt the result with this master key: a key `FILE` or unix://SOCKET (default: with the source's master keys)"},
		&cli.BoolFlag{Name: "into-plain", Usage: "don't encrypt the result, even if the source is encrypted"},
	}
}

// newKeys selects the master keys of a new history. The zero value means no encryption.
type newKeys struct {
	inherited *keyring.Ring  // the source's keyring, each of whose master keys can decrypt the output
	master    keyring.Master // if set, the only master key that can decrypt the output
}

// chooseKeys decides how a command's output is encrypted. Its arguments are the source's keyring, which may be nil, the
// master key given for that keyring, and the master key configured in the new cluster file.
func chooseKeys(c *command.Call, source *keyring.Ring, sourceKey, configured string) (k newKeys, err error) {
	own := cmp.Or(c.String("into-encryption-key"), configured)
	switch plain := c.Bool("into-plain"); {
	case plain && own != "":
		return k, command.WrongUse("--into-plain contradicts the master key in --into-encryption-key or in the new cluster file: give one")
	case plain:
		return k, nil
	}
	if k.master, err = keyring.ParseMaster(cmp.Or(own, sourceKey)); err != nil || source == nil {
		return k, err
	}
	if k.master == nil {
		return k, fmt.Errorf("%w; or name another key for the result with --into-encryption-key, or choose --into-plain",
			&keyring.WrongKeyError{Needed: source.Document().Masters})
	}
	// If the key opens the source's keyring, inherit all of its master keys, most importantly the recovery key.
	switch ring, err := keyring.OpenBytes(c.Context, source.Document().Bytes(), k.master); {
	case err == nil:
		return newKeys{inherited: ring}, nil
	case own != "" && errors.Is(err, keyring.ErrWrongKey):
		return k, nil
	default:
		return newKeys{}, err
	}
}

// keysLike calls chooseKeys with the keyring of a source bucket.
func keysLike(c *command.Call, source objectstore.Store, configured string) (newKeys, error) {
	ring, err := keyring.Of(c.Context, source)
	switch {
	case errors.Is(err, keyring.ErrNoKeyring), err == nil && !ring.Encrypting():
		ring = nil
	case err != nil:
		return newKeys{}, err
	case ring.MasterID() == "": // reading the source requires a master key, even if the output is unencrypted
		return newKeys{}, &keyring.WrongKeyError{Needed: ring.Document().Masters}
	}
	return chooseKeys(c, ring, c.Target.MasterKey(), configured)
}

// keysLikeDisk calls chooseKeys with the keyring stored on a node's disk.
func keysLikeDisk(c *command.Call, disk recovery.Disk, configured string) (newKeys, error) {
	var ring *keyring.Ring
	if len(disk.Keyring) > 0 {
		var err error
		if ring, err = keyring.OpenBytes(c.Context, disk.Keyring, nil); err != nil && c.String("into-encryption-key") == "" && !c.Bool("into-plain") {
			return newKeys{}, fmt.Errorf("the node's keyring: %w; or give --into-encryption-key", err)
		}
	}
	keys, err := chooseKeys(c, ring, c.Target.GivenKey(), configured)
	if errors.Is(err, keyring.ErrWrongKey) && c.Target.GivenKey() != "" {
		err = fmt.Errorf("%w. The node's copy of the keyring may be older than your key: "+
			"give that key, or a new one, as --into-encryption-key", err)
	}
	return keys, err
}

// String describes the result's master keys. It returns "" if the result is unencrypted.
func (k newKeys) String() string {
	switch {
	case k.inherited != nil:
		return fmt.Sprintf("with a new data key, for the source's master keys: %v", k.inherited.Document().Masters)
	case k.master != nil:
		return fmt.Sprintf("with a new data key, for %v alone", k.master)
	}
	return ""
}

// install creates the keyring in an empty bucket, and returns a store that uses it.
func (k newKeys) install(ctx context.Context, st objectstore.Store) (objectstore.Store, error) {
	var ring *keyring.Ring
	var err error
	switch {
	case k.inherited != nil:
		ring, err = k.inherited.Fork(ctx, st)
	case k.master != nil:
		ring, err = keyring.Create(ctx, st, k.master)
	default:
		return keyring.OpenReadOnly(ctx, st, ""), nil // rejects unencrypted files if the bucket has a keyring
	}
	if err != nil {
		return nil, fmt.Errorf("making the keyring of %s: %w", st, err)
	}
	if !ring.Encrypting() {
		return nil, notEmpty(st, []string{keyring.Key})
	}
	return encryption.With(st, ring), nil
}

// writeFile writes a draft to a new file. If the file is encrypted, its keyring is written to the same directory. It
// returns the size of the file.
func (k newKeys) writeFile(ctx context.Context, path string, d *snapshot.Draft) (size int64, err error) {
	if k == (newKeys{}) {
		return d.Info().Size, writeNew(path, d)
	}
	st, err := k.install(ctx, memstore.New(time.Now))
	if err != nil {
		return 0, err
	}
	body, err := snapshot.New(st, snapshot.Options{}).Stored(ctx, d)
	if err != nil {
		return 0, err
	}
	doc, err := keyring.Read(ctx, st)
	if err != nil {
		return 0, err
	}
	if err := writeNew(path+target.KeyringSuffix, bytes.NewReader(doc.Bytes())); err != nil {
		return 0, err
	}
	if err := writeNew(path, bufio.NewReader(body)); err != nil {
		return 0, errors.Join(err, os.Remove(path+target.KeyringSuffix))
	}
	return body.Size(), nil
}
