package keyring

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	// missPause is the minimum interval between reads of the keyring for the same unknown data key.
	missPause = 5 * time.Second
	// maxAge is the maximum age of a server's view when it writes a file. It is well below a Holder's expiry, so a process
	// that was paused and presumed dead can't use a key that was retired in the meantime.
	maxAge = 5 * time.Minute
)

// Ring is a process's view of a keyring. It implements encryption.Keyring, and is safe for concurrent use.
//
// The keyring is one signed Document, in which the data keys are sealed for each master key. A Ring uses its master key
// once, to unwrap a private key, and can then open every later version without it. The opened version is an immutable
// view, which is swapped as a whole, so reading a file with a known key costs neither a lock nor a request.
//
// The view changes in two ways. sync reads the bucket's document, and adopts it only if it follows the known one.
// update changes the document with one conditional write. A file that names an unknown key also causes a sync.
//
// netsyctl gets a Ring from Open, and changes the keys with the methods in manage.go. A server gets one from Join, and
// calls Run. That polls the document, puts it back if it is lost, and reports in a Holder which keys the process uses.
// On a node it also takes the next step of switching encryption on, or of a rotation.
type Ring struct {
	store    objectstore.Store // nil if the keyring was given as bytes
	identity *identity         // nil without a master key
	server   *server           // nil in netsyctl
	log      hclog.Logger

	view      atomic.Pointer[view]
	decrypted atomic.Bool // a key was handed out for reading a file
	missed    atomic.Pointer[miss]
	docLock   chan struct{} // a cancellable mutex, held while the document is read or written

	fromCopy sync.Map // *datafile.Key by id, for keys found only in a copy's other versions
}

// view is an opened version of the keyring.
type view struct {
	doc     *Document
	secrets secrets
	keys    map[datafile.KeyID]*datafile.Key // includes keys retired while this process was running
	adopted time.Time                        // when this process first saw this version
	checked time.Time                        // when this version was last confirmed in the bucket
}

type miss struct {
	id datafile.KeyID
	at time.Time
}

// Open opens the bucket's keyring, and changes nothing. It returns ErrNoKeyring if there is none. Without a master
// key it returns a Ring whose errors name the keys that are needed.
func Open(ctx context.Context, st objectstore.Store, master Master) (*Ring, error) {
	var d *Document
	err := retry.Request(ctx, func() (err error) {
		d, err = Read(ctx, st)
		return err
	})
	if err != nil {
		return nil, err
	}
	return open(ctx, st, d, master)
}

// OpenBytes is Open for a document that is not a bucket's keyring.json, such as one in a copy or on a node's disk.
func OpenBytes(ctx context.Context, document []byte, master Master) (*Ring, error) {
	d, err := Parse(document)
	if err != nil {
		return nil, err
	}
	return open(ctx, nil, d, master)
}

func open(ctx context.Context, st objectstore.Store, d *Document, master Master) (*Ring, error) {
	if master == nil {
		return newRing(st, d, nil)
	}
	id, err := unlock(ctx, d, master)
	if err != nil {
		return nil, err
	}
	return newRing(st, d, id)
}

func newRing(st objectstore.Store, d *Document, id *identity) (*Ring, error) {
	r := &Ring{store: st, identity: id, log: hclog.NewNullLogger(), docLock: make(chan struct{}, 1)}
	if err := r.adopt(d); err != nil {
		return nil, err
	}
	return r, nil
}

// adopt makes d the ring's view.
func (r *Ring) adopt(d *Document) (err error) {
	v := &view{doc: d, keys: map[datafile.KeyID]*datafile.Key{}, adopted: time.Now(), checked: time.Now()}
	if r.identity != nil {
		if v.secrets, err = r.identity.open(d); err != nil {
			return err
		}
	}
	for id, secret := range v.secrets.data {
		v.keys[id] = datafile.NewKey(secret)
	}
	if old := r.view.Load(); old != nil {
		maps.Copy(v.keys, old.keys)
	}
	r.view.Store(v)
	r.server.wake()
	return nil
}

// Document returns the newest version that the ring has seen.
func (r *Ring) Document() *Document { return r.view.Load().doc }

// MasterID returns the id of the master key that opened the ring, or "" if none was given.
func (r *Ring) MasterID() string {
	if r.identity == nil {
		return ""
	}
	return r.identity.id
}

// Encrypting reports whether new files are encrypted. From then on every process of the cluster has a master key.
func (r *Ring) Encrypting() bool { return r.Document().Encrypting() }

// EncryptedFrom returns the first revision for which plain files are rejected, or 0 if all are still accepted.
func (r *Ring) EncryptedFrom() record.Revision {
	d := r.Document()
	if d.PlainRetired {
		return 1
	}
	return d.EncryptedFrom
}

// WriteKey returns the data key for a new file, or nil while encryption is pending. It never calls a KMS. A server that
// already encrypts uses its cached view. All other callers read the keyring first, so that a plain file never follows
// an encrypted one.
func (r *Ring) WriteKey(ctx context.Context) (*datafile.Key, error) {
	if v := r.view.Load(); r.server == nil || !v.doc.Encrypting() || time.Since(v.checked) > maxAge {
		err := r.sync(ctx)
		// A server can safely keep encrypting even if the document was replaced. Run reports the fault.
		tolerated := r.server != nil && r.Encrypting() && (errors.Is(err, ErrForeign) || errors.Is(err, ErrUnsupported))
		if err != nil && !tolerated {
			return nil, err
		}
	}
	v := r.view.Load()
	if v.doc.Encrypting() && r.identity == nil {
		return nil, r.errNoMaster()
	}
	if !v.doc.Encrypting() && r.decrypted.Load() { // the keyring was rolled back to pending after files were encrypted
		return v.keys[v.doc.Next], nil
	}
	return v.keys[v.doc.Active], nil
}

func (r *Ring) errNoMaster() error { return &WrongKeyError{Needed: r.Document().Masters} }

// Key returns a data key. It reads the keyring again if it doesn't know the id.
func (r *Ring) Key(ctx context.Context, id datafile.KeyID) (*datafile.Key, error) {
	key, err := r.lookUp(ctx, id)
	if err == nil {
		r.decrypted.Store(true)
	}
	return key, err
}

func (r *Ring) lookUp(ctx context.Context, id datafile.KeyID) (*datafile.Key, error) {
	if r.identity == nil {
		return nil, r.errNoMaster()
	}
	if k := r.view.Load().keys[id]; k != nil {
		return k, nil
	}
	if m := r.missed.Load(); m == nil || m.id != id || time.Since(m.at) > missPause {
		if err := retry.Request(ctx, func() error { return r.sync(ctx) }); err != nil {
			return nil, err
		}
		r.missed.Store(&miss{id, time.Now()})
	}
	v := r.view.Load()
	switch {
	case v.keys[id] != nil:
		return v.keys[id], nil
	case v.doc.DataKey(id) != nil:
		return nil, fmt.Errorf("data key %s was retired: only an older version of %s has it", id, Key)
	}
	return nil, fmt.Errorf("%s has no data key %s: the file is forged or another cluster's, or the keyring is older than the file", Key, id)
}

// MAC authenticates msg with the active data key, or with the first one while encryption is pending.
func (r *Ring) MAC(msg []byte) (keyID string, mac []byte) {
	if r.identity == nil {
		return "", nil
	}
	v := r.view.Load()
	id := v.doc.Active
	if id.IsZero() {
		id = v.doc.Next
	}
	return id.String(), macOf(v.secrets.data[id], msg)
}

// VerifyMAC checks a result of MAC. It accepts every data key that is not retired.
func (r *Ring) VerifyMAC(ctx context.Context, keyID string, msg, mac []byte) error {
	id, err := datafile.ParseKeyID(keyID)
	if err != nil {
		return fmt.Errorf("the MAC names no data key: %w", err)
	}
	if _, err := r.lookUp(ctx, id); err != nil {
		return err
	}
	if secret, ok := r.view.Load().secrets.data[id]; !ok || !hmac.Equal(mac, macOf(secret, msg)) {
		return fmt.Errorf("the MAC is wrong, or data key %s was retired", id)
	}
	return nil
}

func macOf(secret [secretSize]byte, msg []byte) []byte {
	h := hmac.New(sha256.New, derive(secret, "netsy keyring mac"))
	h.Write(msg)
	return h.Sum(nil)
}
