package past

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/history/restore"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// AtFlag returns --at for a command that reads the present by default.
func AtFlag() cli.Flag {
	return &cli.StringFlag{Name: "at", Usage: "the point in time: " + replay.MomentForms + " (default: now)"}
}

// ToRevisionFlag returns an older spelling of --at.
func ToRevisionFlag() cli.Flag {
	return &cli.Int64Flag{Name: "to-revision", Category: command.OlderSpellings, Usage: "= --at"}
}

// GivenMoment parses --at or one of its older equivalents: --to-revision, --to-time and --to-pin.
func GivenMoment(c *command.Call) (m replay.Moment, given bool, err error) {
	flags := slices.DeleteFunc([]string{"at", "to-revision", "to-time", "to-pin"}, func(name string) bool { return !c.IsSet(name) })
	if len(flags) == 0 {
		return m, false, nil
	}
	switch flag, text := flags[0], c.String(flags[0]); {
	case len(flags) > 1:
		err = command.WrongUse("give one of --%s and --%s", flag, flags[1])
	case flag == "to-pin":
		m.Pin, err = PinName(text)
	case flag == "to-revision" && c.Int64(flag) < 1:
		err = command.WrongUse("--to-revision must be at least 1 (got %s)", text)
	default:
		if m, err = replay.ParseMoment(text); err != nil {
			err = command.WrongUse("--%s: %w", flag, err)
		} else if flag == "to-time" && m.Revision > 0 { // the user may have meant a Unix timestamp
			err = command.WrongUse("--to-time must be a time, not a number: for a revision, give --at %d", m.Revision)
		}
	}
	return m, true, err
}

// WarnIfFuture warns of a moment that the bucket's clock has not reached.
func WarnIfFuture(c *command.Call, m replay.Moment, st objectstore.Store) {
	if text := m.Warning(c.Context, st); text != "" {
		fmt.Fprintln(c.Stderr, "warning:", text)
	}
}

// TargetOf resolves a moment. "now" is the end of the history, even if a Primary's clock is ahead of this machine's.
func TargetOf(ctx context.Context, m replay.Moment, st objectstore.Store) (t restore.Target, err error) {
	if m == (replay.Moment{}) {
		return restore.Target{Time: replay.EndOfTime}, nil
	}
	t.Revision, t.Time, err = m.Resolve(ctx, st)
	return t, err
}

// PinName validates a pin name and converts it to lower case.
func PinName(text string) (string, error) {
	name := strings.ToLower(text)
	if err := bucket.CheckPinName(name); err != nil {
		return "", command.WrongUse("%w", err)
	}
	return name, nil
}
