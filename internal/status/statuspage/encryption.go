package statuspage

import (
	"slices"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
)

// encryptionFacts describes the encryption status. It returns nil for an unencrypted cluster.
func encryptionFacts(s *pageData) []fact {
	e := s.View.Encryption
	if e == nil {
		return nil
	}
	f := fact{Name: "Encryption", Value: string(e.State)}
	switch {
	case e.State == keyring.StateLost:
		f.Value, f.Detail, f.Level = "on", "the keyring is missing or damaged", findings.Attention
	case e.State == keyring.StatePending:
		f.Detail, f.Level = "files are still plain", findings.Attention
	case e.State == keyring.StateStarting:
		f.Detail = "waiting for the first encrypted chunk"
	case e.Plain != nil:
		f.Detail = "still plain: " + e.Plain.String()
	default:
		f.Detail = "no plain object is left"
	}
	return []fact{f}
}

// publicEncryption redacts pin names, which users choose, and KMS key ids.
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
