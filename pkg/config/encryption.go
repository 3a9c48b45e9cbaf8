package config

import (
	"errors"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/xrash/smetrics"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/redact"
)

// Encryption configures the master key for Netsy's client-side encryption. Storage.Encryption configures the provider's
// server-side encryption.
type Encryption struct {
	Key string // the path of a key file, or the unix:// URL of a KMS plugin; empty disables encryption
}

const encryptionVariable = "NETSY_ENCRYPTION_KEY"

var encryptionSettings = []setting{
	{flag: "encryption-key", env: encryptionVariable, defText: "encryption.key of the cluster file", programs: allPrograms,
		at: func(p *Process) *string { return &p.EncryptionKey },
		doc: "The master key with which the data in the bucket is encrypted: a key file (netsyctl encryption generate), " +
			"or unix:///PATH of a KMS v2 plugin's socket."},
	{flag: "allow-unencrypted", env: "NETSY_ALLOW_UNENCRYPTED", def: "false", isSwitch: true, programs: allPrograms,
		at: func(p *Process) *string { return &p.AllowUnencrypted }, canonical: canonicalBool,
		doc: "true or false: whether a follower, or a command that this process suggests, may begin a history in a remote bucket without a master key. " +
			"An existing cluster doesn't need it."},
}

// SuggestedKey is the key file that messages name while the operator has none.
const SuggestedKey = "master.key"

// GenerateKey returns the command that makes SuggestedKey.
func GenerateKey() advice.Command { return advice.Netsyctl("encryption", "generate", SuggestedKey) }

// masterKey checks a setting that names a master key. Its errors don't quote the setting, which may be the key itself.
func masterKey(s string) error {
	scheme := schemeForm.FindStringSubmatch(s)
	switch {
	case redact.IsBareKey(s):
		return errors.New(redact.BareKeyGiven)
	case scheme != nil && !strings.EqualFold(scheme[1], "unix"):
		return errors.New("must be the path of a key file, or unix:///PATH of a KMS v2 plugin's socket; a cloud's KMS is used through its plugin")
	}
	return nil
}

// sharedMasterKey is like masterKey, but also rejects a relative path, which could resolve differently in each process,
// and an empty one, which a template's unset variable leaves behind.
func sharedMasterKey(s string) error {
	if s == "" {
		return errors.New(`is empty, so nothing would be encrypted: name the key, or delete the section "encryption"`)
	}
	if err := masterKey(s); err != nil || schemeForm.MatchString(s) || filepath.IsAbs(s) {
		return err
	}
	return errors.New("must be an absolute path")
}

// checkEncryption validates --encryption-key, which overrides the cluster file.
func (r *resolver) checkEncryption() {
	p := r.process
	if err := masterKey(p.EncryptionKey); err != nil {
		r.add("encryption-key", "%v", err)
	} else if p.EncryptionKey != "" && p.Cluster != nil {
		p.Cluster.Encryption.Key = p.EncryptionKey
	}
}

// aboutEncryption matches plausible misnamings of the master key's variable.
var aboutEncryption = regexp.MustCompile(`CRYP|CIPHER_?KEY|KMS($|_PLUGIN|_SOCK|_ENDPOINT|_KEY$)|MASTER_?KEY|KEY_?RING|^NETSY_KEY(_?FILE)?$`)

// meansMasterKey reports whether a variable appears intended to enable encryption. A program that ignored it would leave
// the data unencrypted.
func meansMasterKey(name string) bool {
	upper := strings.ToUpper(name)
	ours := strings.HasPrefix(upper, "NETSY_") && aboutEncryption.MatchString(upper)
	return ours || upper == "ETCD_ENCRYPTION_KEY" || smetrics.WagnerFischer(upper, encryptionVariable, 1, 1, 1) <= typoDistance
}
