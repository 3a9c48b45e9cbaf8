package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/netsy-io/netsy/pkg/record"
)

// errUndecided means that writes came between the reads of the members' revisions.
var errUndecided = errors.New("etcd was never idle for long enough to compare its members' revisions")

// revisionRounds bounds how often CheckRevisions asks each member.
const revisionRounds = 50

// CheckRevisions returns ErrMembersDiffer if a voting member has applied more or fewer writes than another, and nil if all
// that answer have applied as many. Any other error means that neither is known. Unlike CheckHashes, it pauses no member.
func (c *Client) CheckRevisions(ctx context.Context) error {
	return c.withVoters(ctx, func(members []Member) error {
		var readings []reading
		for range revisionRounds {
			for i, m := range members {
				revision, err := Revision(ctx, m.Endpoint)
				if err != nil { // a member that is cut off must not hide a difference between the others
					members, readings = slices.Delete(members, i, i+1), nil
					break
				}
				readings = append(readings, reading{m.Name, revision})
				if err := judgeReadings(readings, len(members)); !errors.Is(err, errUndecided) {
					return err
				}
			}
		}
		return errUndecided
	})
}

// A reading is the revision that a member has returned for a linearizable read.
type reading struct {
	member   string
	revision record.Revision
}

// judgeReadings judges the last of the readings, which were taken one after another from so many members in turn.
//
// A member answers only once it has applied all of the log that the previous one had. So with equal data, no revision is below the
// one before. And if a revision has come round unchanged to the member that had it first, all had it at the same place in the log.
func judgeReadings(readings []reading, members int) error {
	n := len(readings) - 1
	switch last := readings[n]; {
	case n > 0 && last.revision < readings[n-1].revision:
		before := readings[n-1]
		return membersDiffer(fmt.Sprintf("%q is at revision %d, after %q was at %d", last.member, last.revision, before.member, before.revision))
	case n >= members && last.revision == readings[n-members].revision:
		return nil
	}
	return errUndecided
}
