package bucketcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/encryption"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

const (
	defaultSlots = 50
	maxSlots     = 999 // one less than a listing page, which also has the next page's first slot
)

func logCommand() *command.Spec {
	return &command.Spec{
		Name:  "log",
		Usage: "list the chunks of the object log and any gaps",
		Description: `Fails if it finds a gap or another fault. For a full check, use netsyctl bucket verify. Chunks that have
been replaced by snapshots are shown as "freed".

  netsyctl bucket log --bucket s3://prod/netsy --tail 10
  netsyctl bucket log --bucket /backup/bucket --from 4711 --limit 100`,
		Shared:   command.Cluster | command.Output,
		ReadOnly: true,
		Flags: []cli.Flag{
			&cli.Int64Flag{Name: "from", Value: 1, Usage: "begin at this revision"},
			&cli.IntFlag{Name: "limit", Value: defaultSlots, Usage: fmt.Sprintf("maximum number of objects, up to %d; 0 lists all", maxSlots)},
			&cli.IntFlag{Name: "tail", Usage: fmt.Sprintf("list only this many of the newest objects, up to %d", maxSlots)},
		},
		IsCheck: true,
		Run:     runLog,
	}
}

func runLog(c *command.Call) (command.Result, error) {
	from, limit := record.Revision(c.Int64("from")), c.Int("limit")
	if from < 1 || limit < 0 || limit > maxSlots {
		return nil, command.WrongUse("--from must be at least 1, --limit from 0 to %d (got %d and %d)", maxSlots, from, limit)
	}
	tail := c.Int("tail")
	if c.IsSet("tail") && (tail < 1 || tail > maxSlots || c.IsSet("from") || c.IsSet("limit")) {
		return nil, command.WrongUse("--tail must be from 1 to %d (got %d), and can't be combined with --from or --limit", maxSlots, tail)
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	if tail > 0 {
		if from, err = tailFrom(c.Context, b.Store, tail); err != nil {
			return nil, err
		}
		limit = maxSlots // include chunks written in the meantime
	}
	l, err := ReadLog(c.Context, b.Store, b.ClusterID, from, limit)
	if err != nil {
		return nil, err
	}
	return l, l.verdict()
}

// tailFrom returns the first revision of the last n chunks. It searches backwards one snapshot at a time, to avoid
// listing all the chunks retained for restores.
func tailFrom(ctx context.Context, st objectstore.Store, n int) (record.Revision, error) {
	snapshots, err := bucket.Snapshots(ctx, st)
	if err != nil {
		return 1, err
	}
	for _, s := range slices.Backward(snapshots) {
		if last, err := lastSlots(ctx, st, s.Revision, n); err != nil {
			return 1, err
		} else if len(last) == n {
			return last[0], nil
		}
	}
	last, err := lastSlots(ctx, st, 0, n)
	if err != nil || len(last) == 0 {
		return 1, err
	}
	return last[0], nil
}

// lastSlots returns the last n slots after a revision, or all of them if there are fewer.
func lastSlots(ctx context.Context, st objectstore.Store, after record.Revision, n int) (last []record.Revision, err error) {
	err = objectlog.EachPage(ctx, st, after, func(page []objectlog.File) (bool, error) {
		for _, f := range page {
			last = append(last, f.Revision)
		}
		last = last[max(len(last)-n, 0):]
		return true, nil
	})
	return last, err
}

// LogOutput is the output of bucket log: one section of the chain.
type LogOutput struct {
	Store     string            `json:"store"`
	Snapshots []record.Revision `json:"snapshots"`
	Slots     []SlotRow         `json:"slots"`
	Next      record.Revision   `json:"next,omitempty"` // the first revision of the next page
}

// ReadLog reads the objects of the log, starting at the given revision. It stops at the given limit, unless the limit
// is 0.
func ReadLog(ctx context.Context, st objectstore.Store, clusterID string, from record.Revision, limit int) (*LogOutput, error) {
	limit = cmp.Or(limit, math.MaxInt-1)
	listed, err := objectlog.ListPage(ctx, st, objectlog.ChunkPrefix, from-1, limit+1)
	if err != nil {
		return nil, err
	}
	l := &LogOutput{Store: st.String(), Snapshots: []record.Revision{}, Slots: []SlotRow{}}
	slots, err := readSlots(ctx, st, listed.Files[:min(len(listed.Files), limit)])
	if err != nil {
		return nil, err
	}
	if len(listed.Files) > limit { // the extra slot only reveals a gap at the end of the page
		l.Next = listed.Files[limit].Revision
		slots = append(slots, SlotRow{First: l.Next})
	}
	// List snapshots after chunks, so that any chunk already freed is covered by a listed snapshot.
	snapshots, err := bucket.ListSnapshots(ctx, st)
	if err != nil {
		return nil, err
	}
	for _, s := range snapshots.Files {
		l.Snapshots = append(l.Snapshots, s.Revision)
	}
	freed := objectlog.FreedUpTo(snapshots.Files, originOf(ctx, st, clusterID, objectlog.Newest(snapshots.Files).Revision))
	for _, s := range chainOf(slots, from, freed, objectlog.Newest(snapshots.Files).Revision) {
		if l.Next == 0 || s.First < l.Next {
			l.Slots = append(l.Slots, s)
		}
	}
	if l.Next == 0 {
		listed.Strays = append(listed.Strays, snapshots.Strays...)
	}
	return l, l.addStrays(ctx, st, listed.Strays)
}

func (l *LogOutput) addStrays(ctx context.Context, st objectstore.Store, strays []objectstore.Info) error {
	for _, o := range strays {
		s := SlotRow{Kind: slotForeign, Key: o.Key, Size: o.Size}
		switch err := objectlog.CheckStrays(ctx, st, o); {
		case errors.Is(err, objectlog.ErrForeignKey):
			s.Problem = problemOf(err)
		case err != nil:
			return err
		}
		l.Slots = append(l.Slots, s)
	}
	return nil
}

// originOf returns the origin revision from cluster.json, after which the log begins. It returns -1 if cluster.json is
// unreadable; netsyctl status reports that error.
func originOf(ctx context.Context, st objectstore.Store, clusterID string, newest record.Revision) record.Revision {
	doc, _ := registry.DocumentOf(command.SourceCluster(ctx, st, clusterID))
	switch {
	case doc.Kind == registry.KindCluster:
		return doc.Cluster.Origin
	case !doc.Cutover.Followed.IsZero():
		return doc.Cutover.Followed.Origin(newest)
	}
	return -1
}

// readSlots verifies the listed objects, or only their headers if it lacks the key. It skips the
// fence, and objects deleted since the listing.
func readSlots(ctx context.Context, st objectstore.Store, listed []objectlog.File) (rows []SlotRow, err error) {
	keys := encryption.Keys(ctx, st)
	downloads := bucket.Prefetch(ctx, st, listed)
	defer downloads.Close()
	for d := range downloads.All() {
		body, err := d.Wait()
		s := objectlog.Slot{File: d.Object, Err: err}
		if err == nil {
			s = objectlog.Decode(d.Object, body, keys, nil)
		}
		h, _ := datafile.DecodeHeader(body) // also shown for a damaged chunk; s.Err has any error
		if errors.Is(s.Err, datafile.ErrKey) {
			s = objectlog.ByHeader(d.Object, h, keys)
		}
		switch {
		case bucket.Gone(s.Err), objectlog.IsFence(&h):
		case s.Err == nil, objectlog.Damaged(s.Err):
			rows = append(rows, slotRowOf(&s, h))
		default:
			return nil, s.Err
		}
		d.Release()
	}
	return rows, downloads.Err()
}

func slotRowOf(s *objectlog.Slot, h datafile.Header) SlotRow {
	link := s.Link()
	r := SlotRow{
		Kind: slotChunk, Key: s.Key, Size: s.Size,
		First: s.Revision, Last: link.Last.Revision, firstEpoch: link.Epoch, lastEpoch: link.Last.Epoch,
		Records: h.RecordsCount, Epoch: h.Epoch, Leader: h.LeaderID, ChunkID: h.ChunkID.String(), DataKey: h.KeyID,
	}
	switch {
	case s.Err != nil:
		r.Kind, r.Problem = slotDamaged, problemOf(s.Err)
	case h.Tombstone():
		r.Kind = slotTombstone
	}
	if !h.CreatedAt.IsZero() {
		r.Created = new(h.CreatedAt)
	}
	return r
}

// problemOf returns the text of an object's fault, without the key that its row already has.
func problemOf(err error) string {
	if why, ok := errors.AsType[*objectlog.ChainError](err); ok {
		return why.Err.Error()
	}
	return cmp.Or(errors.Unwrap(err), err).Error()
}

// verdict returns an error if any slot has a problem.
func (l *LogOutput) verdict() error {
	bad := 0
	for i := range l.Slots {
		if l.Slots[i].Problem != "" {
			bad++
		}
	}
	if bad > 0 {
		return advice.Errorf("%s: %s in the chain; see %s",
			l.Store, text.Plural(bad, "fault"), advice.Netsyctl("bucket", "verify"))
	}
	return nil
}

func (l *LogOutput) Table(w io.Writer) {
	table.Row(w, "FIRST", "LAST", "KIND", "RECORDS", "SIZE", "EPOCH", "LEADER", "WRITTEN", "KEY", "NOTE")
	for i := range l.Slots {
		l.Slots[i].row(w)
	}
	if l.Next > 0 {
		table.Row(w)
		table.Row(w, fmt.Sprintf("more: --from %d", l.Next))
	}
}

func (s *SlotRow) row(w io.Writer) {
	last, created, note := "?", "-", s.Problem
	if s.Last != 0 {
		last = table.Int(s.Last)
	}
	if s.Created != nil {
		created = table.Time(*s.Created)
	}
	if s.Kind == slotForeign {
		note = cmp.Or(note, "not a data file, and ignored")
	}
	first := table.Int(s.First)
	switch s.Kind {
	case slotFreed, slotGap:
		table.Row(w, first, last, s.Kind, "-", "-", "-", "-", "-", "-", table.OrDash(note))
	default:
		table.Row(w, first, last, s.Kind, table.Int(s.Records), text.Size(s.Size), table.Int(s.Epoch), table.OrDash(s.Leader), created, table.OrDash(s.Key), table.OrDash(note))
	}
}
