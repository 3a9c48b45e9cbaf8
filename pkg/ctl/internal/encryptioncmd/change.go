package encryptioncmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// plainKey is accepted in place of a data key id to refer to unencrypted files.
const plainKey = "plain"

func generateCommand() *command.Spec {
	return &command.Spec{
		Name:      "generate",
		Usage:     "write a new master key to a file",
		ArgsUsage: "FILE",
		Description: `The file holds 32 random bytes in base64, and only its owner can read it. No bucket is touched, and no
file is overwritten.

  netsyctl encryption generate /etc/netsy/master.key`,
		Shared: command.Output,
		Run:    runGenerate,
	}
}

func runGenerate(c *command.Call) (command.Result, error) {
	path, err := keyringArg(c, "FILE")
	if err != nil {
		return nil, err
	}
	key, err := keyring.GenerateKeyFile(path)
	if err != nil {
		return nil, err
	}
	return command.WithTable(map[string]string{"key": key.ID(), "file": path}, func(w io.Writer) {
		fmt.Fprintf(w, "wrote %s\n\n", key)
		fmt.Fprintf(w, "Next: keep a copy away from the cluster, because the data can't be read without it. "+
			"Give it to each process with --encryption-key; if the cluster is encrypted already, first run %s.\n",
			advice.Netsyctl("encryption", "add"))
	}), nil
}

// keyringArg returns the argument, but rejects key material passed in place of a name.
func keyringArg(c *command.Call, name string) (string, error) {
	arg := c.Arg()
	switch {
	case redact.IsBareKey(arg):
		return "", command.WrongUse("the argument %s", redact.BareKeyGiven)
	case arg == "":
		return "", c.SeeHelp("%s is empty", name)
	}
	return arg, nil
}

func addCommand() *command.Spec {
	return &command.Spec{
		Name:      "add",
		Usage:     "add a master key to the keyring",
		ArgsUsage: "FILE | unix://SOCKET",
		Description: `Requires a master key that already opens the keyring. No data is rewritten. To replace a master key, add
the new one, restart each process with it, and retire the old one. Do the same after a KMS has rotated
its key.

  netsyctl encryption add --context prod --recovery recovery.key
  netsyctl encryption add --context prod --encryption-key old.key new.key
  netsyctl encryption add --context prod unix:///run/kms/plugin.sock`,
		Shared: command.Cluster | command.Output,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "recovery", Usage: "FILE is a recovery key, to be kept offline; it is generated if it doesn't exist"},
		},
		Run: runAdd,
	}
}

func runAdd(c *command.Call) (command.Result, error) {
	setting, err := keyringArg(c, "FILE or unix://SOCKET")
	if err != nil {
		return nil, err
	}
	recovery := c.Bool("recovery")
	if recovery && strings.HasPrefix(strings.ToLower(setting), "unix:") {
		return nil, command.WrongUse("a recovery key is a file: leave out --recovery to add a KMS")
	}
	b, ring, err := openKeyring(c)
	if err != nil {
		return nil, err
	}
	master, err := keyring.ParseMaster(setting)
	if recovery && errors.Is(err, os.ErrNotExist) { // write the key file first, so that the keyring never refers to a key that wasn't saved
		master, err = keyring.GenerateKeyFile(setting)
	}
	if err != nil {
		return nil, err
	}
	kind, next := master.Kind(), ""
	if recovery {
		kind, next = keyring.KindRecovery, fmt.Sprintf("; move %s to a safe place, and delete it here", setting)
	}
	entry, added, err := ring.AddMaster(c.Context, master, kind)
	if err != nil {
		return nil, err
	}
	out := &KeysOutput{OpenedWith: ring.MasterID(), Key: entry.ID, done: fmt.Sprintf("added %s%s", entry, next)}
	if !added {
		out.done = fmt.Sprintf("%s already opens the keyring", entry)
	}
	return out.withStatus(c, b)
}

// openKeyring opens the chosen cluster's keyring for a change.
func openKeyring(c *command.Call) (*command.Bucket, *keyring.Ring, error) {
	b, err := c.OpenBucket()
	if err != nil {
		return nil, nil, err
	}
	ring, err := keyring.Of(c.Context, b.Store)
	switch {
	case errors.Is(err, keyring.ErrNoKeyring):
		if s, _ := keyring.ReadStatus(c.Context, b.Store, nil); s != nil {
			return nil, nil, keyring.ErrLost
		}
		return nil, nil, errors.New("the bucket is not encrypted: " + howToEncrypt(c, b))
	case err == nil && ring.MasterID() == "":
		return nil, nil, &keyring.WrongKeyError{Needed: ring.Document().Masters}
	}
	return b, ring, err
}

func rotateCommand() *command.Spec {
	return &command.Spec{
		Name:  "rotate",
		Usage: "encrypt new files with a new data key",
		Description: `Adds a data key and waits until every process uses it, which takes about a minute. The compactor then
writes two snapshots with the new key. Older files keep their key until they are deleted; netsyctl
encryption list shows when that key can be retired. If the command is interrupted, the nodes finish the
rotation.

  netsyctl encryption rotate --context prod`,
		Shared: command.Cluster | command.Output,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "no-wait", Usage: "add the key and return; the nodes finish the rotation"},
		},
		Run: runRotate,
	}
}

func runRotate(c *command.Call) (command.Result, error) {
	b, ring, err := openKeyring(c)
	if err != nil {
		return nil, err
	}
	id, err := ring.Stage(c.Context)
	if err != nil {
		return nil, err
	}
	out := &KeysOutput{OpenedWith: ring.MasterID(), Key: id.String(), done: fmt.Sprintf("data key %s will be used once every process has read it", id)}
	if c.Bool("no-wait") {
		return out.withStatus(c, b)
	}
	last := ""
	err = ring.AwaitRotation(c.Context, func(what string) {
		if what != last {
			c.Progress.Step("%s", what)
		}
		last = what
	})
	if err != nil {
		return nil, err
	}
	out.done = fmt.Sprintf("data key %s encrypts new files; the compactor writes two snapshots with it", id)
	return out.withStatus(c, b)
}

const ignoreCopyFlag = "ignore-second-bucket"

func retireCommand() *command.Spec {
	return &command.Spec{
		Name:      "retire",
		Usage:     "remove an unused master key or data key",
		ArgsUsage: "ID | plain",
		Description: `Refuses to remove the last master key, a master key in use by a running process or by this command, or a
data key needed by a chunk, snapshot, pin or the second bucket. It also refuses to remove a master key
until the others open the second bucket. After retiring a master key, rotate the data key so that the old
master key can't decrypt new data. After you retire "plain", unencrypted files are rejected at every
revision.

  netsyctl encryption retire --context prod 3f2a9c0d5e7b8146
  netsyctl encryption retire --context prod plain`,
		Shared: command.Cluster | command.SecondBucket | command.Output,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: ignoreCopyFlag, Usage: "retire a leaked master key although the second bucket may open only with that key"},
		},
		Run: runRetire,
	}
}

func runRetire(c *command.Call) (command.Result, error) {
	name, err := keyringArg(c, "ID")
	if err != nil {
		return nil, err
	}
	name = strings.ToLower(name)
	id, err := datafile.ParseKeyID(name)
	if name != plainKey && (err != nil || id.IsZero()) {
		return nil, command.WrongUse("%q is neither the 16 hex digits of a key's id, as %s shows them, nor %q",
			name, advice.Netsyctl("encryption", "list"), plainKey)
	}
	b, ring, err := openKeyring(c)
	if err != nil {
		return nil, err
	}
	out := &KeysOutput{OpenedWith: ring.MasterID(), Key: name}
	switch d := ring.Document(); {
	case d.Master(name) != nil:
		out.done, err = "retired "+d.Master(name).String(), retireMasterKey(c, b, ring, name)
	case name == plainKey:
		out.done, err = "plain files are refused at every revision", retireDataKey(c, b, ring, datafile.KeyID{})
	case d.DataKey(id) != nil:
		out.done, err = "retired data key "+name, retireDataKey(c, b, ring, id)
	default:
		err = advice.Errorf("the keyring has no key %s: %s shows those that it has",
			name, advice.Netsyctl("encryption", "list"))
	}
	if err != nil {
		return nil, err
	}
	return out.withStatus(c, b)
}

func retireMasterKey(c *command.Call, b *command.Bucket, ring *keyring.Ring, id string) error {
	if !c.Bool(ignoreCopyFlag) {
		if err := checkCopyOpens(c, b, ring.Document(), id); err != nil {
			return err
		}
	}
	return ring.RetireMaster(c.Context, id)
}

func retireDataKey(c *command.Call, b *command.Bucket, ring *keyring.Ring, id datafile.KeyID) error {
	scan := func(st objectstore.Store) (keyring.Use, error) {
		c.Progress.Step("reading the headers of the files in %s", st)
		return keyring.FindUse(c.Context, st, id, func(n int) { c.Progress.At("headers", int64(n), 0) })
	}
	copyUses := func(second objectstore.Store) (bool, error) {
		use, err := scan(second)
		return use.Any(), err
	}
	return ring.RetireData(c.Context, id, func() (keyring.Use, error) {
		d := ring.Document()
		use, err := scan(b.Store)
		if err == nil { // check the second bucket last: once the source has no file that uses the key, no such file can be copied
			use.Copy, err = secondBucketBlocks(c, b, copyUses, func(reported *keyring.CopyUse) bool { return reported.Blocks(d, id) })
		}
		return use, err
	})
}
