package historycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/past"
	"github.com/netsy-io/netsy/pkg/ctl/internal/table"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// Pin declares netsyctl pin.
func Pin() *command.Spec {
	return &command.Spec{
		Name:  "pin",
		Usage: "keep a named point in time beyond the normal retention",
		Description: `A pin is a separate snapshot in the bucket. You can use its name wherever a command takes a point in
time.

  netsyctl pin add --bucket s3://prod/netsy before-upgrade
  netsyctl restore --bucket s3://prod/netsy --at before-upgrade --dry-run`,
		Subcommands: []*command.Spec{pinAddCommand(), pinListCommand(), pinRemoveCommand()},
	}
}

func pinAddCommand() *command.Spec {
	return &command.Spec{
		Name:      "add",
		Usage:     "pin the current state or an earlier one",
		ArgsUsage: "NAME",
		Description: `Writes the state at that time to a single object, and verifies it by reading it back. The compactor
deletes the pin once it has expired, according to the object store's clock. The newest writes are fetched
from a node, or else waited for.

  netsyctl pin add --bucket s3://prod/netsy before-upgrade
  netsyctl pin add --bucket s3://prod/netsy --at "2h ago" --expires-in 90d incident-4711`,
		Shared: command.Cluster | command.Nodes | command.Output,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "at", Value: "now", Usage: "the `MOMENT`: " + replay.MomentForms},
			&cli.StringFlag{Name: "expires-in", Value: "30d", Usage: "how long the pin is kept, such as 12h or 90d"},
			command.TempDirFlag("three copies of the data"),
		},
		Run: runPinAdd,
	}
}

// PinRow describes one pin in a command's output.
type PinRow struct {
	Name     string          `json:"name"`
	Revision record.Revision `json:"revision"`
	Time     time.Time       `json:"time"`       // timestamp of Revision
	Expires  time.Time       `json:"expires_at"` // by the store's clock
	Expired  bool            `json:"expired"`    // if true, the compactor will delete the pin
	Size     int64           `json:"size"`
	Key      string          `json:"key"`
}

// PinsOutput is the output of the pin commands.
type PinsOutput struct {
	Store    string   `json:"store"`
	Pins     []PinRow `json:"pins"`
	Warnings []string `json:"warnings,omitempty"`
}

func pinsOf(ctx context.Context, st objectstore.Store, pins ...bucket.Pin) *PinsOutput {
	out, now := &PinsOutput{Store: st.String(), Pins: []PinRow{}}, replay.BucketTime(ctx, st)
	for _, p := range pins {
		out.Pins = append(out.Pins, PinRow{p.Name, p.Revision, p.Time, p.Expires().UTC(), p.Expired(now), p.Size, p.Key})
	}
	return out
}

func (o *PinsOutput) Table(w io.Writer) {
	table.Row(w, "NAME", "REVISION", "WRITTEN", "EXPIRES", "SIZE")
	for _, p := range o.Pins {
		expires := table.Time(p.Expires)
		if p.Expired {
			expires = "has expired"
		}
		table.Row(w, p.Name, table.Int(p.Revision), table.Time(p.Time), expires, text.Size(p.Size))
	}
	for _, text := range o.Warnings {
		table.Row(w, "warning: "+text)
	}
}

func runPinAdd(c *command.Call) (command.Result, error) {
	name, err := past.PinName(c.Arg())
	if err != nil {
		return nil, err
	}
	at, err := replay.ParseMoment(c.String("at"))
	if err != nil {
		return nil, command.WrongUse("--at: %w", err)
	}
	lifetime, err := flags.Span(c.String("expires-in"))
	if err != nil {
		return nil, command.WrongUse("--expires-in: %w", err)
	}
	if lifetime < time.Second || lifetime > bucket.MaxPinLifetime {
		return nil, command.WrongUse("--expires-in must be between 1s and %dd (got %s)", bucket.MaxPinLifetime/(24*time.Hour), c.String("expires-in"))
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	switch old, err := bucket.FindPin(c.Context, b.Store, name); {
	case errors.Is(err, bucket.ErrPinNotFound):
	case err != nil:
		return nil, err
	case !old.Expired(replay.BucketTime(c.Context, b.Store)):
		return nil, fmt.Errorf("pin %s already exists, at revision %d: choose another name, or remove it with %s",
			name, old.Revision, c.Advice.Netsyctl("pin", "remove", name))
	}
	added, warnings, err := addPin(c, b, name, at, lifetime)
	if err != nil {
		return nil, err
	}
	out := pinsOf(c.Context, b.Store, added)
	out.Warnings = warnings
	return out, nil
}

// addPin builds a pin the same way restore builds a snapshot. Even if the compactor frees chunks concurrently, it
// either captures exactly the requested moment or fails.
func addPin(c *command.Call, b *command.Bucket, name string, at replay.Moment, lifetime time.Duration) (_ bucket.Pin, warnings []string, err error) {
	ctx, p := c.Context, c.Progress
	cluster, err := b.ReadClusterOrFollowed(ctx)
	if err != nil {
		return bucket.Pin{}, nil, err
	}
	o := restore.Options{
		Source: b.Store, Tail: past.NodesTail(c, b.Store, b.ClusterID), StateOnly: true, Auth: restore.AuthRestored,
		Dir: c.TempDir(), Progress: p.Records, Reducing: p.Building,
	}
	past.WarnIfFuture(c, at, b.Store)
	if o.Target, err = past.TargetOf(ctx, at, b.Store); err != nil {
		return bucket.Pin{}, nil, err
	}
	past.AwaitTarget(c, b.Store, b.ClusterID, o.Target)
	p.Step("reading %s", b.Store)
	d, made, err := restore.Make(ctx, o)
	if err != nil {
		return bucket.Pin{}, nil, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	key := bucket.PinKey(name, made.Last.Revision, made.At.Time, lifetime)
	p.Step("writing %s, %s, and reading it back", key, text.Size(d.Info().Size))
	if _, err := snapshot.New(b.Store, snapshot.Options{}).PublishAs(ctx, d, key, p.Bytes); err != nil {
		return bucket.Pin{}, nil, err
	}
	info, err := b.Store.Stat(ctx, key)
	if err != nil {
		return bucket.Pin{}, nil, err
	}
	if o.Target.Revision == 0 && made.Next == nil && !made.FromNode {
		warnings = past.BeyondEnd(cluster, made.Kept)
	}
	added, _ := bucket.ParsePin(info)
	return added, append(warnings, made.Warnings...), nil
}

func pinListCommand() *command.Spec {
	return &command.Spec{
		Name:        "list",
		Usage:       "list the pins",
		Description: `  netsyctl pin list --bucket s3://prod/netsy`,
		Shared:      command.Cluster | command.Output,
		ReadOnly:    true,
		Run:         command.InBucket(runPinList),
	}
}

func runPinList(c *command.Call, b *command.Bucket) (command.Result, error) {
	pins, err := bucket.ListPins(c.Context, b.Store)
	if err != nil {
		return nil, err
	}
	out := pinsOf(c.Context, b.Store, pins...)
	return out, nil
}

func pinRemoveCommand() *command.Spec {
	return &command.Spec{
		Name:        "remove",
		Usage:       "delete a pin before it expires",
		ArgsUsage:   "NAME",
		Description: `  netsyctl pin remove --bucket s3://prod/netsy before-upgrade`,
		Shared:      command.Cluster | command.Output,
		Run:         runPinRemove,
	}
}

func runPinRemove(c *command.Call) (command.Result, error) {
	name, err := past.PinName(c.Arg())
	if err != nil {
		return nil, err
	}
	b, err := c.OpenBucket()
	if err != nil {
		return nil, err
	}
	pins, err := bucket.ListPins(c.Context, b.Store)
	if err != nil {
		return nil, err
	}
	if pins = slices.DeleteFunc(pins, func(p bucket.Pin) bool { return p.Name != name }); len(pins) == 0 {
		return nil, advice.Errorf("%w: %q; %s shows the pins of %s",
			bucket.ErrPinNotFound, name, advice.Netsyctl("pin", "list"), b.Store)
	}
	for _, p := range pins {
		if err := b.Store.Delete(c.Context, p.Key, objectstore.Always()); err != nil && !errors.Is(err, objectstore.ErrNotFound) {
			return nil, err
		}
	}
	return command.WithTable(pinsOf(c.Context, b.Store, pins...), func(w io.Writer) { table.Row(w, "removed the pin "+name) }), nil
}
