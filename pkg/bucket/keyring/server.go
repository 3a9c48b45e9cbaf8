package keyring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/metric"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// server is the additional state of a server's Ring. Only Join and then Run access it, except for the channel
// server.changed.
type server struct {
	Options
	changed chan struct{} // capacity 1; wakes Run

	saved      int64  // the Seq of the copy on the disk
	reported   Holder // the Holder that was last written to the bucket
	reportedAt time.Time
	fenced     bool   // cluster.json is known to be marked as encrypted
	blockers   string // the last logged reasons why encryption can't begin
}

// wake makes Run act on a new version immediately. s may be nil.
func (s *server) wake() {
	if s == nil {
		return
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Run keeps a Ring from Join up to date until ctx is cancelled. In a node it also performs the steps that enable
// encryption and rotate keys. It returns an error only if the process's master key was retired.
func (r *Ring) Run(ctx context.Context) error {
	s := r.server
	var sweeping sync.WaitGroup
	defer sweeping.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sweeping.Go(func() { r.sweepHolders(ctx) })
	for lastLogged := ""; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-s.changed:
		case <-time.After(r.pollInterval()):
		}
		err := r.sync(ctx)
		if errors.Is(err, ErrRetired) {
			return err
		}
		var fault error
		if errors.Is(err, ErrForeign) || errors.Is(err, ErrUnsupported) {
			fault = err
		}
		if err = errors.Join(err, r.report(ctx, fault)); err == nil && (s.Role == presence.Node || s.WithoutNodes) {
			err = r.advance(ctx)
		}
		switch {
		case err == nil:
			lastLogged = ""
		case ctx.Err() != nil || objectstore.Retryable(err) || lostRace(err): // an outage is reported elsewhere
			r.log.Debug("the keyring can't be refreshed", "error", err)
		case err.Error() != lastLogged:
			lastLogged = err.Error()
			r.log.Error("the keyring can't be refreshed; this process continues with its current keys", "event", logevent.KeyringFault, "error", err)
		}
	}
}

// pollInterval returns the time until the next poll. While a change is in progress, it starts at a second and grows
// towards Options.Poll.
func (r *Ring) pollInterval() time.Duration {
	v, s := r.view.Load(), r.server
	if v.doc.Next.IsZero() && v.doc.EncryptedFrom > 0 && s.reported.Seq == v.doc.Seq {
		return s.Poll
	}
	return min(time.Second+time.Since(v.adopted)/30, s.Poll)
}

// report brings the metrics, the copy on the disk and the process's Holder up to date.
func (r *Ring) report(ctx context.Context, fault error) error {
	s, d := r.server, r.Document()
	s.Metrics.pending.Set(metric.Bool(!d.Encrypting()))
	s.Metrics.fault.Set(metric.Bool(fault != nil))
	if s.Dir != "" && s.saved != d.Seq {
		if err := save(s.Dir, d); err != nil { // a full disk must not stop a rotation
			r.log.Warn("no copy of the keyring can be kept in the data directory", "event", logevent.KeyringFault, "error", err)
		} else {
			s.saved = d.Seq
		}
	}
	h := Holder{Role: s.Role, Name: s.Name, Master: r.MasterID(), Seq: d.Seq, Writes: d.Active}
	if fault != nil {
		h.Fault = fault.Error()
	}
	if h == s.reported && !holderTable.Due(s.reportedAt) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := r.store.Put(ctx, h.key(), must(json.Marshal(h)), objectstore.Always()); err != nil {
		return fmt.Errorf("reporting this process's keys: %w", err)
	}
	if d.Encrypting() && h.Writes != s.reported.Writes {
		r.log.Info("new files are encrypted", "event", logevent.DataKeyActive, "data_key", d.Active.String(), "master_key", h.Master)
	} else if !d.Encrypting() && s.reportedAt.IsZero() {
		r.log.Warn("encryption has not begun: files are plain until every process has the key", "event", logevent.EncryptionPending)
	}
	s.reported, s.reportedAt = h, time.Now()
	return nil
}

// advanceTimeout bounds one step, which reads a few small objects and may call the KMS.
const advanceTimeout = time.Minute

// Leave deletes the process's Holder. Call it after Run has returned; ctx may already be cancelled.
func (r *Ring) Leave(ctx context.Context) {
	ctx, cancel := presence.Leaving(ctx)
	defer cancel()
	if err := r.store.Delete(ctx, r.server.reported.key(), objectstore.Always()); err != nil {
		r.log.Debug("this process's entry stays until it expires", "error", err)
	}
}

// advance takes the next step towards enabling encryption or rotating the data key, if a step is due. Every node calls
// it, and each step is one conditional write, so any process may safely die at any point.
func (r *Ring) advance(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, advanceTimeout)
	defer cancel()
	d := r.Document()
	if !d.Encrypting() {
		return r.switchOn(ctx)
	}
	err := r.keepFence(ctx)
	if d.EncryptedFrom == 0 {
		err = errors.Join(err, r.refusePlain(ctx))
	}
	if !d.Next.IsZero() {
		_, activateErr := r.activateNext(ctx)
		err = errors.Join(err, activateErr)
	}
	return err
}

// switchOn begins encryption once every process has a key. First it marks cluster.json, after which no process without
// a key can start, lead or become Primary.
func (r *Ring) switchOn(ctx context.Context) error {
	p, err := readProcesses(ctx, r.store)
	if err != nil {
		return err
	}
	if p.cluster == nil || !p.cluster.Encrypted {
		if blockers := strings.Join(switchOnBlockers(p, r.Document().Confirmed), "; "); blockers != "" {
			if blockers != r.server.blockers {
				r.log.Warn("encryption has not begun", "event", logevent.EncryptionPending, "reason", blockers)
			}
			r.server.blockers = blockers
			return nil
		}
		// The swap fails if another Primary was named since the registrations were read.
		_, err := registry.New(r.store, p.cluster.ClusterID).SwapCluster(ctx, *p.cluster, markEncrypted)
		if errors.Is(err, registry.ErrConflict) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return r.begin(ctx)
}

func markEncrypted(c *registry.Cluster) error {
	c.Encrypted = true
	return nil
}

// begin activates the first data key.
func (r *Ring) begin(ctx context.Context) error {
	return r.update(ctx, func(d *draft) error {
		if d.Encrypting() {
			return errNoChange
		}
		d.activate()
		return nil
	})
}

// keepFence marks cluster.json as encrypted, in case an elector without a key created it after the keyring became
// active.
func (r *Ring) keepFence(ctx context.Context) error {
	if r.server.fenced {
		return nil
	}
	head, err := registry.ReadHead(ctx, r.store)
	if errors.Is(err, registry.ErrNotFound) {
		return nil
	}
	if err == nil && !head.Encrypted {
		_, err = registry.New(r.store, head.ClusterID).UpdateCluster(ctx, markEncrypted)
	}
	r.server.fenced = err == nil
	return err
}

// refusePlain sets EncryptedFrom to the first revision of an encrypted chunk. Any such chunk works, because no plain
// chunk follows it.
func (r *Ring) refusePlain(ctx context.Context) error {
	slot, err := objectlog.LastSlot(ctx, r.store)
	if err != nil || slot == 0 {
		return err
	}
	key := objectlog.ChunkKey(slot)
	if h, err := objectlog.ReadHeader(ctx, r.store, key); err != nil || !h.Encrypted() {
		return err
	}
	// The chunk is decrypted, because a forged header could name a revision that is never reached.
	b, _, err := objectstore.ReadAll(ctx, r.store, key, 2*datafile.MaxChunkSize)
	if err != nil {
		return err
	}
	h, _, err := datafile.DecodeChunkWithKeys(b, heldKeys{r.view.Load()})
	if err != nil {
		return fmt.Errorf("%q: %w", key, err)
	}
	return r.update(ctx, func(d *draft) error {
		if d.EncryptedFrom > 0 {
			return errNoChange
		}
		d.EncryptedFrom = h.First
		return nil
	})
}

// heldKeys implements datafile.Keys for one view, and rejects all plain files.
type heldKeys struct{ *view }

func (k heldKeys) EncryptedFrom() record.Revision { return 1 }

func (k heldKeys) Key(id datafile.KeyID) (*datafile.Key, error) {
	if key := k.keys[id]; key != nil {
		return key, nil
	}
	return nil, fmt.Errorf("%s has no data key %s", Key, id)
}

// activateNext activates the next data key if every process can read it. Otherwise it returns the processes that can't
// read the key yet.
func (r *Ring) activateNext(ctx context.Context) ([]Holder, error) {
	v := r.view.Load()
	if v.doc.Next.IsZero() {
		return nil, nil
	}
	holders, err := Holders(ctx, r.store)
	if err != nil {
		return nil, err
	}
	if blockers := activationBlockers(v.doc, holders, time.Since(v.adopted)); len(blockers) > 0 {
		return blockers, nil
	}
	return nil, r.update(ctx, func(d *draft) error {
		if d.Next != v.doc.Next {
			return errNoChange
		}
		d.activate()
		return nil
	})
}
