// Package etcdimport converts etcd's data to the first snapshot of a new cluster, and stores that in
// an empty bucket.
package etcdimport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/bootstrap"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Import is one run of an import.
type Import struct {
	Bucket   newbucket.Bucket
	Keys     newbucket.Keys
	Secrecy  newbucket.Secrecy
	Progress Progress
	Now      time.Time // stamps the records
	Dir      string    // for temporary files
	DryRun   bool

	Jump bool
	Past restore.Past // what a jump must exceed, besides etcd's revision

	KeepLeases     bool   // see etcdsnap.Options
	KeepReserve    bool   // see snapshot.BuildOptions
	MemberFile     string // source path, if it may be a member's database file
	SettingsAdvice string // for Result.Settings

	apiServers map[string]bool // the addresses that kube-apiservers have announced under a lease
}

// Progress receives messages for the operator.
type Progress interface {
	newbucket.Progress
	At(what string, n, of int64)
	Building(snapshot.Progress)
}

// Opener opens the data of an import.
type Opener func(context.Context) (*etcdsnap.File, error)

// APIServers returns the addresses of the kube-apiservers that were running when etcd was read.
func (im *Import) APIServers() []string { return slices.Sorted(maps.Keys(im.apiServers)) }

// Values of Result.Result.
const (
	Rehearsed       = "dry run: nothing was written"
	Imported        = "imported"
	AlreadyImported = "already imported"
)

// Result is the output of import etcd.
type Result struct {
	Result   string          `json:"result"`
	Store    string          `json:"store"`
	Key      string          `json:"key,omitempty"`       // the snapshot's object key
	Size     int64           `json:"size,omitempty"`      // snapshot size in bytes
	JumpedTo record.Revision `json:"jumped_to,omitempty"` // zero if revisions continue from etcd's last revision
	Warnings []string        `json:"warnings,omitempty"`
	Settings string          `json:"settings_advice"`
	etcdsnap.Summary

	Encrypted string `json:"encrypted,omitempty"` // describes the master key; empty if unencrypted or already imported
}

// jumped notes that the cluster starts at rev, with no history before it.
func (r *Result) jumped(rev record.Revision) { r.JumpedTo, r.Start, r.Purged = rev, rev, rev-1 }

// Run imports the data into an empty bucket, or confirms that an earlier run has.
func (im *Import) Run(ctx context.Context, open Opener) (result Result, err error) {
	there, _, err := im.Bucket.SoleSnapshot(ctx)
	if err != nil {
		return result, err
	}
	if there == 0 {
		if err := im.Secrecy.Check(im.Bucket.Store); err != nil {
			return result, err
		}
	}
	f, err := open(ctx)
	if err != nil {
		return result, err
	}
	defer f.Close()
	var doubts []string
	if im.MemberFile != "" {
		if doubts, err = f.CheckMember(ctx, im.MemberFile); err != nil {
			return result, err
		}
	}
	plan, err := f.Plan(ctx)
	if err != nil {
		return result, err
	}
	switch {
	case there != 0 && im.Jump:
		result, err = im.compareJumped(ctx, f, plan, there)
	case there != 0:
		result, err = im.compare(ctx, f, plan, there)
	case im.DryRun:
		result, err = im.rehearse(ctx, f, plan)
	default:
		result, err = im.publish(ctx, f, plan)
	}
	if err != nil {
		return result, err
	}
	result.Warnings = slices.Concat(f.LeftOut(), doubts)
	im.Complete(&result, there == 0)
	return result, nil
}

// Complete adds the destination and the warnings. isNew tells whether this command makes the snapshot.
func (im *Import) Complete(result *Result, isNew bool) {
	if isNew {
		result.Encrypted = im.Keys.String()
	}
	result.Store = im.Bucket.Store.String()
	result.Settings = im.SettingsAdvice
	result.Warnings = append(warnings(&result.Summary), result.Warnings...)
}

// Options returns the options for converting etcd's snapshot file to records, and for comparing that file with an earlier import.
func (im *Import) Options() etcdsnap.Options {
	return etcdsnap.Options{
		Now: im.Now, KeepLeases: im.KeepLeases, Progress: func(n, of int64) { im.Progress.At("entries", n, of) },
	}
}

// compare checks whether the bucket's existing snapshot is an import of f.
func (im *Import) compare(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan, there record.Revision) (result Result, err error) {
	st := snapshot.New(im.Bucket.Store, snapshot.Options{})
	r, err := st.Open(ctx, there)
	if err != nil {
		return result, err
	}
	im.Progress.Step("comparing with the existing snapshot at revision %d", there)
	if there == plan.Start {
		err = f.Same(ctx, plan, im.Options(), r)
	} else {
		err = fmt.Errorf("%w: it ends at revision %d, not %d", etcdsnap.ErrDiffers, there, plan.Start)
	}
	if err := errors.Join(err, r.Close()); err != nil {
		return result, fmt.Errorf("%w (%w)", newbucket.NotEmpty(im.Bucket.Store, []string{fmt.Sprintf("a snapshot at revision %d", there)}), err)
	}
	result, err = im.convert(ctx, f, plan, func(*record.Record) error { return nil })
	result.Result = AlreadyImported
	return result, err
}

func (im *Import) convert(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan, emit func(*record.Record) error) (Result, error) {
	im.Progress.Step("converting %d entries", plan.Entries)
	im.apiServers = map[string]bool{}
	s, err := f.Convert(ctx, plan, im.Options(), func(r *record.Record) error {
		if _, address, ok := bytes.Cut(r.Key, []byte("/masterleases/")); ok && r.Lease != 0 {
			im.apiServers[string(address)] = true
		}
		return emit(r)
	})
	return Result{Summary: s}, err
}

// rehearse performs a dry run: it converts every record but writes nothing.
func (im *Import) rehearse(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan) (Result, error) {
	result, err := im.convert(ctx, f, plan, func(*record.Record) error { return nil })
	result.Result = Rehearsed
	if err != nil || !im.Jump {
		return result, err
	}
	to, err := im.past(plan).Above(time.Now())
	result.jumped(to.Revision)
	return result, err
}

// past returns the highest position known from the old server. Its Raft terms are unknown, but are far below any epoch
// derived from the clock.
func (im *Import) past(plan etcdsnap.Plan) restore.Past {
	return im.Past.With(record.Pos{Epoch: etcdsnap.Epoch, Revision: plan.Start})
}

// convertInto passes the converted history to a sink.
func (im *Import) convertInto(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan, to snapshot.Sink) (Result, error) {
	if err := to.Begin(snapshot.Base{Revision: plan.Start, Purged: plan.Purged}); err != nil {
		return Result{}, err
	}
	return im.convert(ctx, f, plan, to.Add)
}

func (im *Import) publish(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan) (result Result, err error) {
	if err := objectstore.Qualify(ctx, im.Bucket.Store); err != nil {
		return result, err
	}
	result, d, err := im.Draft(ctx, f, plan)
	if err != nil {
		return result, err
	}
	result.Result = Imported
	return result, errors.Join(im.Bucket.Fill(ctx, d, newbucket.FillOptions{Keys: im.Keys}, im.Progress), d.Close())
}

// Draft converts f to a snapshot, which the caller must close.
func (im *Import) Draft(ctx context.Context, f *etcdsnap.File, plan etcdsnap.Plan) (Result, *snapshot.Draft, error) {
	seed := restore.NewSeed(im.Jump, snapshot.BuildOptions{Dir: im.Dir, KeepReserve: im.KeepReserve, Progress: im.Progress.Building})
	defer seed.Close()
	result, err := im.convertInto(ctx, f, plan, seed)
	if err != nil {
		return result, nil, err
	}
	past := im.past(plan)
	d, err := seed.Finish(bootstrap.Maker(etcdsnap.LeaderID, past.EpochAbove(im.Now)), past, time.Now())
	if err != nil {
		return result, nil, err
	}
	info := d.Info()
	if im.Jump {
		result.jumped(info.Last.Revision)
	}
	result.Key, result.Size = info.Key, info.Size
	return result, d, nil
}

// warnings describes how this import differs from the etcd source, beyond the general differences in pkg/etcdsnap/DESIGN.md.
func warnings(s *etcdsnap.Summary) (w []string) {
	if s.Auth {
		w = append(w, "etcd's users and roles are enforced here too: each client certificate, such as kube-apiserver's, needs a user with a role (docs/secure/users.md#on-the-client-port)")
	}
	if s.KeysWithoutLease > 0 {
		w = append(w, fmt.Sprintf("%d keys have a lease that etcd doesn't know any more: they are imported without one and never expire", s.KeysWithoutLease))
	}
	if s.LeasesLeftOut > 0 {
		w = append(w, fmt.Sprintf("%d leases have no keys and are left out, which is harmless for Kubernetes: with etcd_api etcd all leases are kept, with their ids", s.LeasesLeftOut))
	}
	if s.Gaps > 0 && s.Start == s.Revision+1 { // gaps don't matter after a revision jump, which discards the history
		w = append(w, fmt.Sprintf("the history has gaps (etcdutl snapshot restore --bump-revision makes them): it begins after the last gap, at revision %d", s.Purged+1))
	}
	return w
}
