package statuspage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/status/clusterview"
)

// encryptionFindings say what is wrong with the keyring, and which step is the operator's to take.
func encryptionFindings(s *pageData) (out []Finding) {
	e := s.View.Encryption
	if e == nil {
		return nil
	}
	for _, fault := range e.Faults {
		out = append(out, Finding{Attention, sentence("The keyring is not as it should be: " + fault),
			"Keep the processes running, because they hold the keys, and copy `keyring.json` from a node's data directory to a safe place. See docs/encryption.md."})
	}
	if e.State == keyring.StatePending && len(e.Waiting) > 0 {
		out = append(out, Finding{Attention, sentence("Encryption has not begun, and files are still plain: " + strings.Join(e.Waiting, "; ")),
			"Restart each process with the master key."})
	}
	if e.State != keyring.StateOn {
		return out
	}
	if e.Plain == nil && !e.PlainRetired {
		out = append(out, Finding{Note, "The last plain object is gone.", "Run `netsyctl encryption retire plain`, so that a forged one is refused at any revision."})
	}
	if e.Key(keyring.KeyActive).Exposed && e.Key(keyring.KeyNext) == nil {
		out = append(out, Finding{Attention, "A master key was retired, and could read the data key that is still in use.", "Run `netsyctl encryption rotate`."})
	}
	for _, k := range e.DataKeys {
		if k.State == keyring.KeyOld && k.NeededBy == nil && len(e.Waiting) == 0 {
			out = append(out, Finding{Note, fmt.Sprintf("No object needs data key %s any more.", k.ID), fmt.Sprintf("Run `netsyctl encryption retire %s`.", k.ID)})
		}
	}
	return out
}

// encryptionFacts is empty for a cluster without encryption.
func encryptionFacts(s *pageData) []fact {
	e := s.View.Encryption
	if e == nil {
		return nil
	}
	f := fact{Name: "Encryption", Value: string(e.State)}
	switch {
	case e.State == keyring.StateLost:
		f.Value, f.Detail, f.Level = "on", "the keyring is missing or damaged", Attention
	case e.State == keyring.StatePending:
		f.Detail, f.Level = "files are still plain", Attention
	case e.State == keyring.StateStarting:
		f.Detail = "waiting for the first encrypted chunk"
	case e.Plain != nil:
		f.Detail = "still plain: " + e.Plain.String()
	default:
		f.Detail = "no plain object is left"
	}
	return []fact{f}
}

// publicEncryption leaves out the names of pins, which are people's own words, and a KMS's names for its keys.
func publicEncryption(v *clusterview.View) {
	if v.Encryption == nil {
		return
	}
	e := *v.Encryption
	e.Plain, e.DataKeys, e.Masters, e.Faults = publicUse(e.Plain), slices.Clone(e.DataKeys), slices.Clone(e.Masters), slices.Clone(e.Faults)
	for i := range e.DataKeys {
		e.DataKeys[i].NeededBy = publicUse(e.DataKeys[i].NeededBy)
	}
	for i := range e.Masters {
		e.Masters[i].KMSKeyID = ""
	}
	for i := range e.Faults {
		e.Faults[i] = redact(e.Faults[i])
	}
	v.Encryption = &e
}

func publicUse(u *keyring.Use) *keyring.Use {
	if u == nil {
		return nil
	}
	public := *u
	public.Pins = slices.Clone(u.Pins)
	for i := range public.Pins {
		public.Pins[i].Name = "…"
	}
	return &public
}
