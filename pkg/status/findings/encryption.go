package findings

import (
	"fmt"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
)

// encryptionFindings reports keyring problems, and encryption steps that are waiting for the operator.
func encryptionFindings(s *Observation) (out []Finding) {
	e := s.View.Encryption
	if e == nil || s.NoKeyring { // accessFindings reports a missing keyring
		return nil
	}
	for _, fault := range e.Faults {
		out = append(out, attention(sentence("The keyring has a problem: "+fault),
			"Keep the processes running, because they hold the keys, and copy `keyring.json` from a node's data directory to a safe place. See docs/secure/encryption.md."))
	}
	if e.State == keyring.StatePending && len(e.Waiting) > 0 {
		out = append(out, attention(sentence("Encryption has not begun, and files are still plain: "+strings.Join(e.Waiting, "; ")),
			"Restart each process with the master key."))
	}
	if e.State != keyring.StateOn {
		return out
	}
	if e.Plain != nil && e.Plain.HoldsKeys() {
		out = append(out, plainFinding(s, e.Plain))
	}
	if e.Plain == nil && !e.PlainRetired {
		out = append(out, note("The last plain object is gone.", "Retire plain objects, so that a forged one is refused at any revision.").
			withFix(advice.Netsyctl("encryption", "retire", "plain"), ""))
	}
	if e.Key(keyring.KeyActive).Exposed && e.Key(keyring.KeyNext) == nil {
		out = append(out, attention("A master key was retired, and could read the data key that is still in use.", "Change to a new data key.").
			withFix(advice.Netsyctl("encryption", "rotate"), ""))
	}
	for _, k := range e.DataKeys {
		if k.State == keyring.KeyOld && k.NeededBy == nil && len(e.Waiting) == 0 {
			out = append(out, note(fmt.Sprintf("No object needs data key %s any more.", k.ID), "Retire it.").
				withFix(advice.Netsyctl("encryption", "retire", fmt.Sprint(k.ID)), ""))
		}
	}
	return out
}

// plainFinding reports the objects of an encrypted cluster that can be read without a key. Its
// command removes the first kind of them.
func plainFinding(s *Observation, plain *keyring.Use) Finding {
	f := attention(sentence("The cluster is encrypted, but these can still be read without a key: "+plain.String()), "")
	switch {
	case plain.Snapshots > 0 || plain.Chunks:
		f.Next = "They go when their retention ends. To delete them within the hour, shorten it; " +
			"afterwards restore it with `" + s.Target.Netsyctl("config", "unset") + "` or `set`. Change any secret that they hold."
		return f.withFix(
			advice.Netsyctl("config", "set", "snapshot.restore_window=0", "snapshot.keep_daily=0", "snapshot.retention=10m"),
			"The history for undo and restore, apart from pins. The command lists it, and asks.")
	case len(plain.Pins) > 0:
		f.Next = "Remove the pin, or wait until it expires."
		return f.withFix(advice.Netsyctl("pin", "remove", plain.Pins[0].Name), "The moment that the pin keeps.")
	case plain.Bootstrap:
		f.Next = "Delete `bootstrap.netsy` from the bucket: the cluster no longer needs it."
	case plain.Copy:
		f.Next = "Wait until the copy's retention ends, or name an empty prefix as the second bucket and delete the old copy."
	default:
		f.Next = "Verify the whole bucket to find the fix."
		return f.withFix(advice.Netsyctl("bucket", "verify"), "")
	}
	return f
}
