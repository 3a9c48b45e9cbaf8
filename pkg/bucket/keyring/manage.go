package keyring

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore/retry"
)

// maxMasters limits the number of master keys, because each entry holds a copy of all data keys.
const maxMasters = 16

// AddMaster lets another master key open the keyring. The result added is false if that key could already open it. The
// argument kind must be master.Kind(), or KindRecovery for a key file that is kept offline.
func (r *Ring) AddMaster(ctx context.Context, master Master, kind Kind) (_ MasterKey, added bool, err error) {
	if _, err := r.beforeChange(ctx); err != nil {
		return MasterKey{}, false, err
	}
	entry, _, err := enroll(ctx, r.Document(), master, kind)
	if err != nil {
		return MasterKey{}, false, err
	}
	result := entry
	err = r.update(ctx, func(d *draft) error {
		if i := slices.IndexFunc(d.Masters, func(m MasterKey) bool { return m.Wrapped.KeyID == entry.Wrapped.KeyID }); i >= 0 {
			result = d.Masters[i]
			// Two KMSs may give their keys the same id.
			if _, err := master.Unwrap(ctx, result.Wrapped); err == nil || d.Master(entry.ID) != nil {
				return errNoChange
			}
			result = entry
		}
		if len(d.Masters) == maxMasters {
			return fmt.Errorf("the keyring has %d master keys, which is the limit: retire one first", maxMasters)
		}
		d.Masters = append(d.Masters, entry)
		return nil
	})
	return result, err == nil && bytes.Equal(result.Public, entry.Public), err
}

// RetireMaster removes a master key. That key can neither sign later versions of the keyring nor decrypt data keys that
// are created later.
func (r *Ring) RetireMaster(ctx context.Context, id string) error {
	holders, err := r.beforeChange(ctx)
	if err != nil {
		return err
	}
	return r.update(ctx, func(d *draft) error {
		m := d.Master(id)
		if m == nil {
			return errNoChange
		}
		if err := mayRetireMaster(d.Document, *m, r.MasterID(), holders); err != nil {
			return err
		}
		d.Masters = slices.DeleteFunc(d.Masters, func(m MasterKey) bool { return m.ID == id })
		for i := range d.DataKeys {
			d.DataKeys[i].Exposed = true
		}
		d.addSigner()
		return nil
	})
}

// Stage begins a rotation by adding a data key, which the nodes activate once every process can read it. If a rotation
// is already in progress, Stage returns its key.
func (r *Ring) Stage(ctx context.Context) (id datafile.KeyID, err error) {
	if _, err := r.beforeChange(ctx); err != nil {
		return id, err
	}
	secret := newSecret()
	own := datafile.NewKey(secret).ID()
	err = r.update(ctx, func(d *draft) error {
		id = own
		switch {
		case !d.Encrypting():
			return advice.Errorf("encryption has not begun, so there is no data key to replace: %s shows the reason",
				advice.Netsyctl("encryption", "list"))
		case d.DataKey(own) != nil:
			return errNoChange
		case !d.Next.IsZero() && !d.DataKey(d.Next).Exposed:
			id = d.Next
			return errNoChange
		}
		d.stage(secret)
		return nil
	})
	return id, err
}

// AwaitRotation returns once the next data key is active and every process writes with it. It activates the key itself
// if no node does. After each poll it passes a progress message to the callback.
func (r *Ring) AwaitRotation(ctx context.Context, waiting func(string)) error {
	const interval = time.Second
	for {
		err := retry.Request(ctx, func() error { return r.sync(ctx) })
		var unread, holders []Holder
		if err == nil {
			err = retry.Request(ctx, func() (err error) { unread, err = r.activateNext(ctx); return err })
		}
		if err == nil && len(unread) == 0 {
			err = retry.Request(ctx, func() (err error) { holders, err = Holders(ctx, r.store); return err })
		}
		v := r.view.Load()
		switch lagging := behind(v.doc, holders); {
		case err != nil:
			return err
		case len(unread) > 0:
			waiting("waiting for " + names(unread) + " to read the new key")
		case len(lagging) == 0:
			return nil
		case time.Since(v.adopted) > stagingTimeout:
			return fmt.Errorf("data key %s is active, but %s has not reported using it: if that process is running, check its log", v.doc.Active, names(lagging))
		default:
			waiting("waiting for " + names(lagging) + " to use the new key")
		}
		if err := wait.For(ctx, interval); err != nil {
			return err
		}
	}
}

// RetireData removes a data key that is no longer needed. The zero id retires plain files, which are then rejected.
// findUse returns the objects in the bucket and its copy that need the key; see FindUse.
func (r *Ring) RetireData(ctx context.Context, id datafile.KeyID, findUse func() (Use, error)) error {
	// Check the processes first. Once no process writes with the key, no new object can need it.
	holders, err := r.beforeChange(ctx)
	if err != nil {
		return err
	}
	seen := r.Document()
	if err := mayRetireData(seen, id, holders, Use{}); err != nil {
		return err
	}
	use, err := findUse()
	if err != nil {
		return err
	}
	// While the log has chunks with an older key, an upload with this key may still be in flight.
	estimate, err := EstimateUse(ctx, r.store, seen)
	if err != nil {
		return err
	}
	use.Chunks = use.Chunks || estimate[id].Chunks
	if err := mayRetireData(seen, id, holders, use); err != nil {
		return err
	}
	// The checks above remain valid after a concurrent change, because an old key can never again become the active or
	// the next key.
	return r.update(ctx, func(d *draft) error {
		switch k := d.DataKey(id); {
		case id.IsZero() && !d.PlainRetired:
			d.PlainRetired = true
		case k != nil && !k.Retired:
			k.Retired = true
		default:
			return errNoChange
		}
		return nil
	})
}

// beforeChange checks that the keyring may be changed now, and returns the running processes.
func (r *Ring) beforeChange(ctx context.Context) (holders []Holder, err error) {
	if r.identity == nil {
		return nil, r.errNoMaster()
	}
	if r.store == nil {
		return nil, errors.New("this is a copy of a keyring: change the keys in the cluster's own bucket")
	}
	err = retry.Request(ctx, func() error {
		p, err := readProcesses(ctx, r.store)
		if err != nil {
			return err
		}
		p.clock.Probe(ctx, r.store) // otherwise no holder expires while all processes are down
		if holders, err = readHolders(ctx, r.store, p); err != nil {
			return err
		}
		return r.sync(ctx) // sync after readHolders, so that a holder can have a newer version only after a rollback
	})
	if err != nil {
		return nil, err
	}
	return holders, mayChange(r.Document(), holders)
}
