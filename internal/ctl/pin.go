package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/flags"
	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/history/restore"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

func pinCommand() *cli.Command {
	return &cli.Command{
		Name:  "pin",
		Usage: "keep a named point in time beyond the normal retention",
		Description: `A pin is a separate snapshot in the bucket. You can use its name wherever a command takes a point in
time.

  netsyctl pin add --bucket s3://prod/netsy before-upgrade
  netsyctl restore --bucket s3://prod/netsy --at before-upgrade --dry-run`,
		Subcommands: []*cli.Command{pinAddCommand(), pinListCommand(), pinRemoveCommand()},
	}
}

func pinAddCommand() *cli.Command {
	return &cli.Command{
		Name:      "add",
		Usage:     "pin the current state or an earlier one",
		ArgsUsage: "NAME",
		Description: `Writes the state at that time to a single object, and verifies it by reading it back. The compactor
deletes the pin once it has expired, according to the object store's clock. The newest writes are fetched
from a node; if none is reachable, the command prints a warning.

  netsyctl pin add --bucket s3://prod/netsy before-upgrade
  netsyctl pin add --bucket s3://prod/netsy --at "2h ago" --expires-in 90d incident-4711`,
		Flags: append(tlsFlags(), clusterFileFlag(), outputFlag(),
			&cli.StringFlag{Name: "at", Value: "now", Usage: "the `MOMENT`: " + replay.MomentForms},
			&cli.StringFlag{Name: "expires-in", Value: "30d", Usage: "how long the pin is kept, such as 12h or 90d"},
			&cli.StringFlag{Name: "temp-dir", Usage: "directory for temporary files; needs room for three copies of the data (default: the system's)"}),
		Action: runPinAdd,
	}
}

// pinRow describes one pin in a command's output.
type pinRow struct {
	Name     string          `json:"name"`
	Revision record.Revision `json:"revision"`
	Time     time.Time       `json:"time"`       // timestamp of Revision
	Expires  time.Time       `json:"expires_at"` // by the store's clock
	Expired  bool            `json:"expired"`    // if true, the compactor will delete the pin
	Size     int64           `json:"size"`
	Key      string          `json:"key"`
}

type pinsOutput struct {
	Store    string   `json:"store"`
	Pins     []pinRow `json:"pins"`
	Warnings []string `json:"warnings,omitempty"`
}

func pinsOf(ctx context.Context, st objectstore.Store, pins ...bucket.Pin) *pinsOutput {
	out, now := &pinsOutput{Store: st.String(), Pins: []pinRow{}}, replay.BucketTime(ctx, st)
	for _, p := range pins {
		out.Pins = append(out.Pins, pinRow{p.Name, p.Revision, p.Time, p.Expires().UTC(), p.Expired(now), p.Size, p.Key})
	}
	return out
}

func (o *pinsOutput) table(w io.Writer) {
	row(w, "NAME", "REVISION", "WRITTEN", "EXPIRES", "SIZE")
	for _, p := range o.Pins {
		expires := showTime(p.Expires)
		if p.Expired {
			expires = "has expired"
		}
		row(w, p.Name, strconv.FormatInt(int64(p.Revision), 10), showTime(p.Time), expires, text.Size(p.Size))
	}
	for _, text := range o.Warnings {
		row(w, "warning: "+text)
	}
}

// pinName validates a pin name and converts it to lower case.
func pinName(text string) (string, error) {
	name := strings.ToLower(text)
	if err := bucket.CheckPinName(name); err != nil {
		return "", wrongUse("%w", err)
	}
	return name, nil
}

func pinArg(c *cli.Context) (string, error) {
	arg, err := oneArg(c, "NAME")
	if err != nil {
		return "", err
	}
	return pinName(arg)
}

func runPinAdd(c *cli.Context) error {
	name, err := pinArg(c)
	if err != nil {
		return err
	}
	at, err := replay.ParseMoment(c.String("at"))
	if err != nil {
		return wrongUse("--at: %w", err)
	}
	lifetime, err := flags.Span(c.String("expires-in"))
	if err != nil {
		return wrongUse("--expires-in: %w", err)
	}
	if lifetime < time.Second || lifetime > bucket.MaxPinLifetime {
		return wrongUse("--expires-in must be between 1s and %dd (got %s)", bucket.MaxPinLifetime/(24*time.Hour), c.String("expires-in"))
	}
	b, err := openBucket(c)
	if err != nil {
		return err
	}
	switch old, err := bucket.FindPin(c.Context, b.store, name); {
	case errors.Is(err, bucket.ErrPinNotFound):
	case err != nil:
		return err
	case !old.Expired(replay.BucketTime(c.Context, b.store)):
		return fmt.Errorf("pin %s already exists, at revision %d: choose another name, or remove it with %s",
			name, old.Revision, commandLine(c, "pin", "remove", name))
	}
	added, warnings, err := b.addPin(c, name, at, lifetime)
	if err != nil {
		return err
	}
	out := pinsOf(c.Context, b.store, added)
	out.Warnings = warnings
	completeAll(c, out.Warnings)
	return showChange(c, out, out.table)
}

// addPin builds a pin the same way restore builds a snapshot. Even if the compactor frees chunks concurrently, it
// either captures exactly the requested moment or fails.
func (b *clusterBucket) addPin(c *cli.Context, name string, at replay.Moment, lifetime time.Duration) (_ bucket.Pin, warnings []string, err error) {
	ctx, p := c.Context, &progress{w: c.App.ErrWriter}
	cluster, err := b.readCluster(ctx)
	if err != nil {
		return bucket.Pin{}, nil, err
	}
	o := restore.Options{
		Source: b.store, Tail: nodesTail(c, b.store, b.clusterID), StateOnly: true,
		Dir: c.String("temp-dir"), Progress: p.records, Reducing: p.building,
	}
	warnIfFuture(c, at, b.store)
	if o.Target, err = targetOf(ctx, at, b.store); err != nil {
		return bucket.Pin{}, nil, err
	}
	p.step("reading %s", b.store)
	d, made, err := restore.Make(ctx, o)
	if err != nil {
		return bucket.Pin{}, nil, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	key := bucket.PinKey(name, made.Last.Revision, made.At.Time, lifetime)
	p.step("writing %s, %s, and reading it back", key, text.Size(d.Info().Size))
	if _, err := snapshot.New(b.store, snapshot.Options{}).PublishAs(ctx, d, key, p.bytes); err != nil {
		return bucket.Pin{}, nil, err
	}
	info, err := b.store.Stat(ctx, key)
	if err != nil {
		return bucket.Pin{}, nil, err
	}
	if o.Target.Revision == 0 && made.Next == nil && !made.FromNode {
		warnings = onNodesOnly(cluster, "pin")
	}
	added, _ := bucket.ParsePin(info)
	return added, append(warnings, made.Warnings...), nil
}

func pinListCommand() *cli.Command {
	return &cli.Command{
		Name:        "list",
		Usage:       "list the pins",
		Description: `  netsyctl pin list --bucket s3://prod/netsy`,
		Flags:       append(sourceFlags(), outputFlag()),
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			st, _, err := openSource(c)
			if err != nil {
				return err
			}
			pins, err := bucket.ListPins(c.Context, st)
			if err != nil {
				return err
			}
			out := pinsOf(c.Context, st, pins...)
			return show(c, out, out.table)
		},
	}
}

func pinRemoveCommand() *cli.Command {
	return &cli.Command{
		Name:        "remove",
		Usage:       "delete a pin before it expires",
		ArgsUsage:   "NAME",
		Description: `  netsyctl pin remove --bucket s3://prod/netsy before-upgrade`,
		Flags:       []cli.Flag{clusterFileFlag(), outputFlag()},
		Action: func(c *cli.Context) error {
			name, err := pinArg(c)
			if err != nil {
				return err
			}
			b, err := openBucket(c)
			if err != nil {
				return err
			}
			pins, err := bucket.ListPins(c.Context, b.store)
			if err != nil {
				return err
			}
			if pins = slices.DeleteFunc(pins, func(p bucket.Pin) bool { return p.Name != name }); len(pins) == 0 {
				return fmt.Errorf("%w: %q; netsyctl pin list shows the pins of %s", bucket.ErrPinNotFound, name, b.store)
			}
			for _, p := range pins {
				if err := b.store.Delete(c.Context, p.Key, objectstore.Always()); err != nil && !errors.Is(err, objectstore.ErrNotFound) {
					return err
				}
			}
			return showChange(c, pinsOf(c.Context, b.store, pins...), func(w io.Writer) { row(w, "removed the pin "+name) })
		},
	}
}
