package datafile

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/record"
)

// KeySize is the size of a data key's secret, in bytes.
const KeySize = 32

// KeyID identifies a data key. It is derived from the key's secret, so a wrong key has a different id and is never
// tried on a file. The zero KeyID means no key.
type KeyID [8]byte

// ParseKeyID is the inverse of KeyID.String.
func ParseKeyID(s string) (KeyID, error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(KeyID{}) {
		return KeyID{}, fmt.Errorf("%q is not the id of a data key, which has 16 hexadecimal digits", s)
	}
	return KeyID(b), nil
}

// IsZero reports whether id names no key.
func (id KeyID) IsZero() bool { return id == KeyID{} }

// String returns 16 hexadecimal digits.
func (id KeyID) String() string { return hex.EncodeToString(id[:]) }

// MarshalText implements encoding.TextMarshaler.
func (id KeyID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *KeyID) UnmarshalText(text []byte) (err error) {
	*id, err = ParseKeyID(string(text))
	return err
}

// Key is a data key, from which the key of each encrypted file is derived. It is safe for concurrent use. Printing it
// shows only its id.
type Key struct {
	id     KeyID
	secret func() []byte // wrapped in a function, so that package fmt can never print the bytes
}

// NewKey returns the data key with the given secret, which must be random.
func NewKey(secret [KeySize]byte) *Key {
	k := &Key{secret: func() []byte { return secret[:] }}
	k.id = KeyID(k.derive(nil, "netsy data key id", len(k.id)))
	return k
}

// ID returns the id by which files name the key. A nil Key has the zero id, as a plain file does.
func (k *Key) ID() KeyID {
	if k == nil {
		return KeyID{}
	}
	return k.id
}

func (k *Key) String() string { return "data key " + k.ID().String() }

func (k *Key) derive(salt []byte, purpose string, size int) []byte {
	return must(hkdf.Key(sha256.New, k.secret(), salt, purpose, size))
}

// Keys provides a reader with the data keys of an encrypted history.
type Keys interface {
	// Key returns the data key with the given id, or an error that explains why it is unavailable. An id that the
	// history has never used may come from a forged header, and the error should mention that possibility.
	Key(id KeyID) (*Key, error)
	// EncryptedFrom returns the revision at which encryption began: a plain file that holds this revision or a later
	// one is refused as a forgery. With 0 every plain file is accepted.
	EncryptedFrom() record.Revision
}

// ErrKey is wrapped by the *KeyError for a file whose key is unavailable. The file itself may be intact, so the error
// is neither ErrCorrupt nor ErrUnsupported.
var ErrKey = errors.New("the key of an encrypted data file is not available")

// KeyError reports that a file's data key is unavailable.
type KeyError struct {
	ID  KeyID
	Err error // the error from Keys.Key; nil if the reader was given no Keys
}

func (e *KeyError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("the file is encrypted with data key %v, and no key was given", e.ID)
	}
	return fmt.Sprintf("the file needs data key %v: %v", e.ID, e.Err)
}

// Unwrap returns only ErrKey. The cause concerns the keyring, and callers must not mistake a missing or corrupt keyring
// for a missing or corrupt data file.
func (e *KeyError) Unwrap() error { return ErrKey }

func findKey(keys Keys, id KeyID) (*Key, error) {
	if keys == nil {
		return nil, &KeyError{ID: id}
	}
	k, err := keys.Key(id)
	if err == nil && k.ID() != id {
		err = errors.New("it is not among the keys that were given")
	}
	if err != nil {
		return nil, &KeyError{ID: id, Err: err}
	}
	return k, nil
}

// CheckPlain returns an error of kind ErrPlain if h is the header of an unencrypted file, but keys.EncryptedFrom
// requires revision rev to be encrypted. A Reader makes this check for each record. CheckPlain is for callers that know
// a file's revision from its name, and want to reject the file after reading only its header. Tombstones always pass,
// because they hold no revision and are never encrypted.
func CheckPlain(h *Header, rev record.Revision, keys Keys) error {
	if keys == nil || h.Encrypted() || h.Tombstone() {
		return nil
	}
	if err := checkPlainRevision(rev, keys.EncryptedFrom()); err != nil {
		return at("header", err)
	}
	return nil
}

func checkPlainRevision(rev, encryptedFrom record.Revision) error {
	if encryptedFrom == 0 || rev < encryptedFrom {
		return nil
	}
	return corrupt(ErrPlain, "it holds revision %d, and this history is encrypted from revision %d on, so the cluster did not write it",
		rev, encryptedFrom)
}
