package trust

import (
	"bytes"
	"context"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// electorTable has the certificates of standalone electors. They have no registration to show that they are alive.
var electorTable = presence.Table{Prefix: Key(identity.Identity{Role: identity.RoleElector}), Renewal: 5 * time.Minute}

// renewalNote is appended to such an elector's object. Objects from earlier releases lack it, and are never swept.
const renewalNote = "This object is written again every five minutes.\n"

func (m *Member) isElector() bool { return m.Source.Identity().Role == identity.RoleElector }

// overdue reports whether this elector's certificate may have been swept because it was not renewed in time. It also
// checks the wall clock, because the monotonic clock stops while a machine is suspended.
func (m *Member) overdue() bool {
	return m.isElector() && max(time.Since(m.published), time.Since(m.published.Round(0))) > 2*electorTable.Renewal
}

// sweepElectors deletes the certificates of dead electors.
func (m *Member) sweepElectors(ctx context.Context) {
	electorTable.SweepPredecessors(ctx, func() (done bool) {
		if err := m.deleteExpired(ctx); err != nil {
			m.dir.log.Debug("failed to delete the certificates of dead electors", "error", err)
		}
		return false
	})
}

func (m *Member) deleteExpired(ctx context.Context) error {
	stale, err := electorTable.ListExpired(ctx, m.dir.store)
	if err != nil {
		return err
	}
	for _, o := range stale {
		b, now, err := objectstore.ReadAll(ctx, m.dir.store, o.Key, maxCertificate)
		// A renewed certificate has the same bytes, and therefore the same version on S3. Only the modification time
		// shows that it was renewed.
		if err == nil && bytes.HasSuffix(b, []byte(renewalNote)) && now.Modified.Sub(o.Modified) < electorTable.Renewal {
			err = m.deleteVersion(ctx, o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
