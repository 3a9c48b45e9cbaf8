package ctl

import (
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/history/replay"
)

func toRevisionFlag() cli.Flag {
	return &cli.Int64Flag{Name: "to-revision", Category: olderSpellings, Usage: "= --at"}
}

// givenMoment parses --at or one of its older equivalents: --to-revision, --to-time and --to-pin.
func givenMoment(c *cli.Context) (m replay.Moment, given bool, err error) {
	flags := slices.DeleteFunc([]string{"at", "to-revision", "to-time", "to-pin"}, func(name string) bool { return !c.IsSet(name) })
	if len(flags) == 0 {
		return m, false, nil
	}
	switch flag, text := flags[0], c.String(flags[0]); {
	case len(flags) > 1:
		err = wrongUse("give one of --%s and --%s", flag, flags[1])
	case flag == "to-pin":
		m.Pin, err = pinName(text)
	case flag == "to-revision" && c.Int64(flag) < 1:
		err = wrongUse("--to-revision must be at least 1 (got %s)", text)
	default:
		if m, err = replay.ParseMoment(text); err != nil {
			err = wrongUse("--%s: %w", flag, err)
		} else if flag == "to-time" && m.Revision > 0 { // the user may have meant a Unix timestamp
			err = wrongUse("--to-time must be a time, not a number: for a revision, give --at %d", m.Revision)
		}
	}
	return m, true, err
}
