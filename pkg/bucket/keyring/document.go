package keyring

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Key is the name of the keyring's object in the bucket.
const Key = bucket.KeyringKey

const (
	format = 1
	idSize = 8 // bytes in the id of a keyring or a master key

	// MaxSize is the size limit of a document. With three master keys it allows about 3,000 data keys.
	MaxSize = 1 << 20

	// These prefixes provide domain separation between the two kinds of signature.
	signedDocument = "netsy keyring document\n"
	signedSigner   = "netsy keyring signer\n"
)

var (
	// ErrNoKeyring means that the bucket has no keyring.
	ErrNoKeyring = errors.New("the bucket has no " + Key)
	// ErrDamaged means that a document is corrupt, or was changed without its signing key.
	ErrDamaged = errors.New(Key + " is damaged or forged")
	// ErrUnsupported means that a later version of Netsy wrote the document.
	ErrUnsupported = errors.New(Key + " needs a newer version of Netsy")
)

// Document is one version of the keyring, as specified in docs/internals/data-files.md. A parsed Document must not be modified.
type Document struct {
	Format int    `json:"format"`
	ID     string `json:"id"`  // random; the same in all versions
	Seq    int64  `json:"seq"` // grows by one with each version

	Active datafile.KeyID `json:"active,omitzero"` // the key for new files; zero while encryption is pending
	Next   datafile.KeyID `json:"next,omitzero"`   // the key that becomes active once every process can read it

	// EncryptedFrom is the first revision for which plain files are rejected, or 0 if it is not known yet.
	EncryptedFrom record.Revision `json:"encrypted_from"`
	// PlainRetired means that no plain file is left, so plain files are also rejected below EncryptedFrom.
	PlainRetired bool `json:"plain_retired"`
	// Confirmed means that an operator has requested the pending encryption, so new nodes may join with the key.
	Confirmed bool `json:"confirmed,omitempty"`

	DataKeys []DataKey   `json:"data_keys"`   // oldest first
	Masters  []MasterKey `json:"master_keys"` // oldest first
	Signers  []Signer    `json:"signers"`     // the last signer signs the document

	raw     []byte
	version objectstore.Version // empty unless the document was read from a bucket
}

// DataKey describes a data key. The key itself is in each master key's Secrets, until it is retired.
type DataKey struct {
	ID      datafile.KeyID `json:"id"`
	Seq     int64          `json:"seq"` // the version of the keyring that added the key
	Created time.Time      `json:"created"`
	Exposed bool           `json:"exposed,omitempty"` // a master key that is now retired could decrypt this key
	Retired bool           `json:"retired,omitempty"`
}

// MasterKey is a master key's entry in the keyring. It has its own key pair, so that secrets can be sealed for it
// without access to the master key.
type MasterKey struct {
	ID      string    `json:"id"`
	Kind    Kind      `json:"kind"`
	Added   time.Time `json:"added"`
	Public  []byte    `json:"public_key"`
	Wrapped Wrapped   `json:"wrapped"` // the private key, and the first signer's public key
	Secrets []byte    `json:"secrets"` // the last signer's private key and the data keys, encrypted to the key in Public
}

func (m MasterKey) String() string {
	switch m.Kind {
	case KindKMS:
		return fmt.Sprintf("KMS key %s (%q)", m.ID, m.Wrapped.KeyID)
	case KindRecovery:
		return "recovery key " + m.ID
	}
	return "key file " + m.ID
}

// Signer is a key that signs documents. Retiring a master key adds one signer, and forking a keyring adds two.
type Signer struct {
	Public      []byte `json:"public_key"`
	Endorsement []byte `json:"endorsement,omitempty"` // the previous signer's signature of Public
}

type envelope struct {
	Keyring   json.RawMessage `json:"keyring"`
	Signature []byte          `json:"signature"`
}

// Read reads and parses the bucket's keyring. It returns ErrNoKeyring if there is none.
func Read(ctx context.Context, st objectstore.Store) (*Document, error) {
	return readAfter(ctx, st, nil)
}

// readAfter is like Read, but skips the signature checks if the stored document is identical to the given document,
// which may be nil.
func readAfter(ctx context.Context, st objectstore.Store, known *Document) (*Document, error) {
	b, info, err := objectstore.ReadAll(ctx, st, Key, MaxSize)
	if bucket.Gone(err) {
		return nil, ErrNoKeyring
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", Key, err)
	}
	if known != nil && bytes.Equal(b, known.raw) {
		d := *known
		d.version = info.Version
		return &d, nil
	}
	d, err := Parse(b)
	if err != nil {
		return nil, &unreadableError{err, info.Version}
	}
	d.version = info.Version
	return d, nil
}

// unreadableError is a Parse error, together with the version of the object that caused it.
type unreadableError struct {
	error
	version objectstore.Version
}

func (e *unreadableError) Unwrap() error { return e.error }

// Parse decodes a document, and checks that it is valid and signed by the signers that it lists. It needs no key, and
// so does not prove who wrote the document. Only opening it with a master key does.
func Parse(b []byte) (*Document, error) {
	var e envelope
	var signed bytes.Buffer
	var head struct{ Format int }
	d := &Document{raw: b}
	if json.Unmarshal(b, &e) != nil || json.Compact(&signed, e.Keyring) != nil || json.Unmarshal(e.Keyring, &head) != nil {
		return nil, damaged(errors.New("it is not a keyring in JSON"))
	}
	if head.Format > format {
		return nil, fmt.Errorf("%w: its format is %d", ErrUnsupported, head.Format)
	}
	if err := json.Unmarshal(e.Keyring, d); err != nil {
		return nil, damaged(err)
	}
	if err := d.verify(signed.Bytes(), e.Signature); err != nil {
		return nil, damaged(err)
	}
	if err := d.validate(); err != nil {
		return nil, damaged(err)
	}
	return d, nil
}

func damaged(cause error) error { return fmt.Errorf("%w: %w; %s", ErrDamaged, cause, putItBack) }

const putItBack = "put it back from a node's data directory, from a copy of the bucket, or from an older version of the object"

func (d *Document) verify(signed, signature []byte) error {
	var last ed25519.PublicKey
	for _, s := range d.Signers {
		if len(s.Public) != ed25519.PublicKeySize || (last != nil && !ed25519.Verify(last, message(signedSigner, s.Public), s.Endorsement)) {
			return errors.New("the chain of its signers is broken")
		}
		last = s.Public
	}
	if last == nil || !ed25519.Verify(last, message(signedDocument, signed), signature) {
		return errors.New("its signature is wrong")
	}
	return nil
}

func message(purpose string, b []byte) []byte { return append([]byte(purpose), b...) }

// validate rejects values that no version of Netsy writes.
func (d *Document) validate() error {
	usable := func(id datafile.KeyID) bool { k := d.DataKey(id); return id.IsZero() || (k != nil && !k.Retired) }
	switch {
	case d.Format != format || !isID(d.ID) || d.Seq < 1:
		return errors.New("its format, id or seq is missing")
	case len(d.Masters) == 0 || slices.ContainsFunc(d.Masters, func(m MasterKey) bool { return !isID(m.ID) }):
		return errors.New("it has no master key, or one without an id")
	case d.Active == d.Next || !usable(d.Active) || !usable(d.Next):
		return errors.New("its active or next data key is missing")
	case d.EncryptedFrom < 0 || (d.EncryptedFrom > 0 && !d.Encrypting()) || (d.PlainRetired && d.EncryptedFrom == 0):
		return errors.New("its encrypted_from is impossible")
	}
	return nil
}

// sign validates, encodes and signs d, and stores the result in d.raw.
func (d *Document) sign(signer ed25519.PrivateKey) error {
	if err := d.validate(); err != nil {
		return fmt.Errorf("refusing to write %s: %w", Key, err)
	}
	signed := must(json.Marshal(d))
	e := envelope{Keyring: signed, Signature: ed25519.Sign(signer, message(signedDocument, signed))}
	d.raw, d.version = append(must(json.MarshalIndent(e, "", "  ")), '\n'), ""
	if len(d.raw) > MaxSize {
		return fmt.Errorf("%s would be larger than %d bytes: retire keys that are no longer needed", Key, MaxSize)
	}
	return nil
}

// Bytes returns the document as it is stored. It holds no secret that can be read without a master key.
func (d *Document) Bytes() []byte { return d.raw }

// Encrypting reports whether new files are encrypted. Before that, encryption is pending.
func (d *Document) Encrypting() bool { return !d.Active.IsZero() }

// DataKey returns the entry of a data key, or nil.
func (d *Document) DataKey(id datafile.KeyID) *DataKey {
	if i := slices.IndexFunc(d.DataKeys, func(k DataKey) bool { return k.ID == id }); i >= 0 {
		return &d.DataKeys[i]
	}
	return nil
}

// Master returns the entry of a master key, or nil.
func (d *Document) Master(id string) *MasterKey {
	if i := slices.IndexFunc(d.Masters, func(m MasterKey) bool { return m.ID == id }); i >= 0 {
		return &d.Masters[i]
	}
	return nil
}

// successor returns a copy of d with the next Seq, to be changed and sealed.
func (d *Document) successor() *Document {
	next := *d
	next.Seq++
	next.DataKeys, next.Masters, next.Signers = slices.Clone(d.DataKeys), slices.Clone(d.Masters), slices.Clone(d.Signers)
	return &next
}
