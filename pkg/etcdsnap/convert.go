package etcdsnap

import (
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/record"
)

// What imported records say of their origin. Terms begin at epoch 2.
const (
	Epoch    record.Epoch = 1
	LeaderID              = "import"
)

// Plan says what an import makes of a file.
type Plan struct {
	Revision  record.Revision `json:"etcd_revision"`   // the current one of etcd
	Compacted record.Revision `json:"etcd_compaction"` // of etcd; 0 is never
	Purged    record.Revision `json:"purged_revision"` // history is reduced to the state at it
	Start     record.Revision `json:"start_revision"`  // of the epoch start, in the last revision
	Gaps      int64           `json:"gaps"`            // above Compacted; Purged is above the last of them
	Entries   int64           `json:"etcd_entries"`    // in the file
	Auth      bool            `json:"etcd_auth"`       // etcd's users and roles are in force
}

// Summary says what was converted.
type Summary struct {
	Plan
	Records          int64 `json:"records"`
	Keys             int64 `json:"keys"` // that live at the end
	Leases           int64 `json:"leases"`
	LeasesLeftOut    int64 `json:"leases_left_out"`    // no key has held them; 0 with Options.KeepLeases
	KeysWithoutLease int64 `json:"keys_without_lease"` // living ones, whose lease etcd doesn't know any more
	Users            int64 `json:"users"`
	Roles            int64 `json:"roles"`
	Quotas           int64 `json:"quotas"` // of roles, in a file that Netsy has written
}

// Options of a conversion. Now is required.
type Options struct {
	Now      time.Time
	Progress func(records, of int64) // nil is nobody

	// KeepLeases takes over all leases with their ids, so that their holders can go on renewing them, as with etcd_api
	// "etcd". Otherwise leases that keys hold get new ids, and others are left out.
	KeepLeases bool
}

// Plan looks where the history begins and ends.
func (f *File) Plan(ctx context.Context) (Plan, error) {
	m, err := f.readFacts()
	if err != nil {
		return Plan{}, err
	}
	s := newSpan(m.compacted())
	p := Plan{Compacted: m.compacted(), Auth: m.authEnabled}
	err = f.places(ctx, func(at place, filler bool) { p.Entries++; s.add(at, filler) })
	p.Revision, p.Purged, p.Start, p.Gaps = s.last, s.floor, s.last+1, s.gaps
	return p, err
}

// Convert passes all records of Netsy's history to emit, in order, the epoch start in the last revision.
// Memory: by the number of keys and leases.
func (f *File) Convert(ctx context.Context, plan Plan, o Options, emit func(*record.Record) error) (Summary, error) {
	leases, err := f.readLeases()
	if err != nil {
		return Summary{}, err
	}
	c := &conversion{
		summary: Summary{Plan: plan}, o: o, emit: emit, file: f,
		history: newHistory(plan.Purged), leases: newLeaseMap(leases, o),
	}
	if err := c.leases.records(c.pass); err != nil {
		return Summary{}, err
	}
	err = f.entries(ctx, plan.Purged, func(e *entry) error { c.history.settle(e); return nil })
	if err != nil {
		return Summary{}, err
	}
	if err := f.entries(ctx, plan.Revision, c.take); err != nil {
		return Summary{}, err
	}
	return c.end()
}

// conversion is one run over the entries.
type conversion struct {
	summary Summary
	file    *File
	o       Options
	emit    func(*record.Record) error
	history *history
	leases  *leaseMap
	taken   int64
	last    record.Record // passed on last
}

// progressPiece is how many entries pass between two reports.
const progressPiece = 10_000

func (c *conversion) take(e *entry) error {
	if c.taken++; c.o.Progress != nil && c.taken%progressPiece == 0 {
		c.o.Progress(c.taken, c.summary.Entries)
	}
	r, ok, err := c.history.record(e)
	if err != nil || !ok {
		return err
	}
	if r.Lease, err = c.leases.translate(e); err != nil {
		return err
	}
	return c.pass(&r)
}

// pass numbers a record within its revision and passes it on.
func (c *conversion) pass(r *record.Record) error {
	r.Epoch, r.LeaderID = Epoch, LeaderID
	if r.Revision == c.last.Revision {
		r.Sub = c.last.Sub + 1
	}
	if r.Sub > maxSub {
		return unsupported(place{revision: r.Revision}.String(), "more than %d changes in one revision", maxSub)
	}
	c.last.Revision, c.last.Sub = r.Revision, r.Sub
	c.summary.Records++
	return c.emit(r)
}

func (c *conversion) end() (Summary, error) {
	start := record.EpochStart(c.summary.Start, Epoch, LeaderID, record.KeyState{}, c.o.Now)
	if err := c.pass(&start); err != nil {
		return Summary{}, err
	}
	users, err := c.file.users(&c.summary)
	if err != nil {
		return Summary{}, err
	}
	for i := range users { // beside the epoch start, which stays the first of its revision
		if err := c.pass(&users[i]); err != nil {
			return Summary{}, err
		}
	}
	s := c.summary
	s.Keys, s.KeysWithoutLease = int64(len(c.history.living)), int64(len(c.leases.orphans))
	s.Leases, s.LeasesLeftOut = c.leases.count()
	return s, nil
}
