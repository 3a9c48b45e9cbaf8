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

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Key is the keyring's key in the bucket.
const Key = bucket.KeyringKey

const (
	format = 1
	idSize = 8 // bytes in the id of a keyring or a master key

	// MaxSize bounds a document. With three master keys there is room for about 3,000 data keys.
	MaxSize = 1 << 20

	// What a signature is for precedes the bytes that it signs.
	signedDocument = "netsy keyring document\n"
	signedSigner   = "netsy keyring signer\n"
)

var (
	// ErrNoKeyring means that the bucket has no keyring.
	ErrNoKeyring = errors.New("the bucket has no " + Key)
	// ErrDamaged means that a document is not as a holder of its keys wrote it.
	ErrDamaged = errors.New(Key + " is damaged or forged")
	// ErrUnsupported means that a later version of Netsy wrote the document.
	ErrUnsupported = errors.New(Key + " needs a newer version of Netsy")
)

// Document is one version of the keyring. docs/data-files.md specifies it. Nobody changes one that was parsed.
type Document struct {
	Format int    `json:"format"`
	ID     string `json:"id"`  // random; the same in all versions
	Seq    int64  `json:"seq"` // grows by one with each version

	Active datafile.KeyID `json:"active,omitzero"` // encrypts new files; zero: they are still plain
	Next   datafile.KeyID `json:"next,omitzero"`   // becomes active once every process can read it

	// EncryptedFrom is the revision from which on the history is encrypted, and plain files are refused; 0: not known yet.
	EncryptedFrom record.Revision `json:"encrypted_from"`
	// PlainRetired says that the bucket has no plain file left, so earlier ones are refused, too.
	PlainRetired bool `json:"plain_retired"`
	// Confirmed says that an operator has asked for the encryption that is pending, so new nodes may join with the key.
	Confirmed bool `json:"confirmed,omitempty"`

	DataKeys []DataKey   `json:"data_keys"`   // oldest first
	Masters  []MasterKey `json:"master_keys"` // oldest first
	Signers  []Signer    `json:"signers"`     // the last one signs the document

	raw     []byte
	version objectstore.Version // empty: it was not read from a bucket
}

// DataKey describes a data key. The key itself is in each master key's Secrets, until it is retired.
type DataKey struct {
	ID      datafile.KeyID `json:"id"`
	Seq     int64          `json:"seq"` // of the first version that had it
	Created time.Time      `json:"created"`
	Exposed bool           `json:"exposed,omitempty"` // a master key that has since been retired could read it
	Retired bool           `json:"retired,omitempty"`
}

// MasterKey is a master key's entry. It has a key pair of its own, so that secrets can be sealed for it in its absence.
type MasterKey struct {
	ID      string    `json:"id"`
	Kind    Kind      `json:"kind"`
	Added   time.Time `json:"added"`
	Public  []byte    `json:"public_key"`
	Wrapped Wrapped   `json:"wrapped"` // the private key, and the first signer's public key
	Secrets []byte    `json:"secrets"` // sealed for Public: the last signer's private key, and the data keys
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

// Signer is a key that signs documents. A new one is added whenever a master key is retired, and two in a fork.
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

// readAfter is Read without checking the signatures again if the document is still the known one, which may be nil.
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

// unreadableError is the error of Parse for one version of the object.
type unreadableError struct {
	error
	version objectstore.Version
}

func (e *unreadableError) Unwrap() error { return e.error }

// Parse checks that a document is whole, and signed by its own signers. That needs no key, so it doesn't show whose
// document it is: only opening it with a master key does.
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
		if len(s.Public) != ed25519.PublicKeySize || last != nil && !ed25519.Verify(last, message(signedSigner, s.Public), s.Endorsement) {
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

// validate refuses what no version of Netsy writes.
func (d *Document) validate() error {
	usable := func(id datafile.KeyID) bool { k := d.DataKey(id); return id.IsZero() || k != nil && !k.Retired }
	switch {
	case d.Format != format || !isID(d.ID) || d.Seq < 1:
		return errors.New("its format, id or seq is missing")
	case len(d.Masters) == 0 || slices.ContainsFunc(d.Masters, func(m MasterKey) bool { return !isID(m.ID) }):
		return errors.New("it has no master key, or one without an id")
	case d.Active == d.Next || !usable(d.Active) || !usable(d.Next):
		return errors.New("its active or next data key is missing")
	case d.EncryptedFrom < 0 || d.EncryptedFrom > 0 && !d.Encrypting() || d.PlainRetired && d.EncryptedFrom == 0:
		return errors.New("its encrypted_from is impossible")
	}
	return nil
}

// sign makes d the document that Parse returns for its bytes.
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
