// Package encryptioncmd has the subcommands of netsyctl encryption.
package encryptioncmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

// Group declares netsyctl encryption.
func Group() *command.Spec {
	return &command.Spec{
		Name:  "encryption",
		Usage: "list, add, rotate and retire the keys that encrypt the bucket",
		Description: `Files are encrypted with data keys. The data keys are stored in the bucket's keyring, which any master
key can open. A master key is a key file, a recovery key or a KMS. To enable encryption, generate a key
and restart each process with it.

  netsyctl encryption generate /etc/netsy/master.key
  netsyctl encryption add --context prod --recovery recovery.key
  netsyctl encryption list --context prod`,
		Subcommands: []*command.Spec{listCommand(), generateCommand(), addCommand(), rotateCommand(), retireCommand(),
			enableCommand(), cancelCommand()},
	}
}

func listCommand() *command.Spec {
	return &command.Spec{
		Name:  "list",
		Usage: "list the master keys and data keys, and where they are used",
		Description: `Works without a master key. If you pass one, also verifies that it opens the keyring and that the keyring
is authentic.

  netsyctl encryption list --bucket s3://name/prefix
  netsyctl encryption list --context prod --encryption-key recovery.key`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Run:      command.InBucket(runList),
	}
}

// KeysOutput is the result of the commands that work on a keyring.
type KeysOutput struct {
	Store string `json:"store"`
	*keyring.Status
	OpenedWith string `json:"opened_with,omitempty"` // the id of the command's master key
	Key        string `json:"key,omitempty"`         // the id of the key that was added, made or retired
	done       string // summary line, shown only in table output
	toSwitchOn string
}

// howToEncrypt returns the next step for a plain bucket. A follower would refuse a key there.
func howToEncrypt(c *command.Call, b *command.Bucket) string {
	const generate = "run netsyctl encryption generate, and "
	switch doc, _ := b.ReadDocument(c.Context); {
	case doc.Cutover.Follows():
		return generate + "follow into a new prefix with --encryption-key, because a bucket that follows an etcd can't switch"
	case doc.Kind == registry.KindCuttingOver, doc.Kind == registry.KindHandedOver:
		return generate + "give the nodes --encryption-key once they have taken over from etcd"
	}
	return generate + "restart each process with --encryption-key"
}

func runList(c *command.Call, b *command.Bucket) (command.Result, error) {
	out := &KeysOutput{}
	ring, openErr := keyring.Of(c.Context, b.Store)
	if openErr == nil {
		out.OpenedWith = ring.MasterID()
	} else if errors.Is(openErr, keyring.ErrNoKeyring) {
		openErr = nil
	}
	result, err := out.withStatus(c, b)
	if err == nil && openErr == nil && out.State == keyring.StateLost {
		err = keyring.ErrLost
	}
	return result, cmp.Or(err, openErr)
}

// withStatus returns the result, with the keyring's current state.
func (o *KeysOutput) withStatus(c *command.Call, b *command.Bucket) (_ command.Result, err error) {
	o.Store = b.Store.String()
	if o.Status, err = clusterview.Encryption(c.Context, b.Store); err != nil {
		return nil, err
	}
	if o.Status == nil {
		if d, err := keyring.Find(c.Context, b.Store); err == nil {
			return nil, fmt.Errorf("%s is a copy, whose keyring opens with %v: name the cluster's own bucket", o.Store, d.Masters)
		}
		o.Status = &keyring.Status{State: keyring.StateOff, DataKeys: []keyring.DataKeyStatus{}, Masters: []keyring.MasterStatus{}}
	}
	if o.State == keyring.StateOff {
		o.toSwitchOn = howToEncrypt(c, b)
	}
	return command.WithTable(o, func(w io.Writer) { o.write(c, w) }), nil
}

func (o *KeysOutput) write(c *command.Call, w io.Writer) {
	if o.done != "" {
		fmt.Fprintf(w, "%s\n\n", o.done)
	}
	fmt.Fprintf(w, "encryption: %s\n", o.Status)
	if len(o.Masters) > 0 {
		o.keyTables(w)
	}
	for _, fault := range o.Faults {
		fmt.Fprintf(w, "\nATTENTION: %s\n", fault)
	}
	for _, hint := range o.hints(c.Advice) {
		fmt.Fprintf(w, "\nNext: %s\n", hint)
	}
}

func (o *KeysOutput) keyTables(w io.Writer) {
	table.Row(w)
	table.Row(w, "MASTER KEY", "KIND", "ADDED", "USED BY")
	for _, m := range o.Masters {
		kind, users := string(m.Kind), strings.Join(m.UsedBy, ", ")
		if m.KMSKeyID != "" {
			kind += fmt.Sprintf(" %q", m.KMSKeyID)
		}
		if m.ID == o.OpenedWith {
			users = strings.TrimPrefix(users+", this command", ", ")
		}
		table.Row(w, m.ID, kind, table.Time(m.Added), table.OrDash(users))
	}
	table.Row(w)
	table.Row(w, "DATA KEY", "STATE", "CREATED", "NEEDED BY")
	if !o.PlainRetired && o.State == keyring.StateOn {
		table.Row(w, plainKey, keyring.KeyOld, "-", neededBy(o.Plain))
	}
	for _, k := range o.DataKeys {
		needs := map[string]string{keyring.KeyActive: "new files", keyring.KeyNext: "-", keyring.KeyOld: neededBy(k.NeededBy)}
		table.Row(w, k.ID.String(), k.State, table.Time(k.Created), needs[k.State])
	}
}

func neededBy(u *keyring.Use) string {
	if u == nil {
		return "nothing: it can be retired"
	}
	return u.String()
}

// hints returns the operator's next steps.
func (o *KeysOutput) hints(t advice.Target) (hints []string) {
	switch o.State {
	case keyring.StateOff:
		return []string{"to switch it on, " + o.toSwitchOn + "."}
	case keyring.StatePending:
		hints = append(hints, "restart each process with the master key.")
	case keyring.StateOn:
		if len(o.Waiting) > 0 {
			hints = append(hints, "wait a minute: "+strings.Join(o.Waiting, "; ")+".")
		} else if o.Status.Key(keyring.KeyActive).Exposed {
			hints = append(hints, "run "+
				t.Netsyctl("encryption", "rotate")+", because a retired master key could read the active data key.")
		}
	}
	if len(o.Masters) == 1 {
		hints = append(hints, "if the only master key is lost, all data is lost; add another one with "+
			t.Netsyctl("encryption", "add")+" --recovery FILE.")
	}
	return hints
}
