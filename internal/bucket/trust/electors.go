package trust

import (
	"bytes"
	"context"
	"time"

	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// An elector that runs on its own has no registration, so it shows that it lives by writing its certificate again.
const (
	electorRenewal = 5 * time.Minute
	electorExpiry  = 3 * electorRenewal

	// renewalNote ends the object of such an elector. Those of earlier versions lack it, and are never swept.
	renewalNote = "This object is written again every five minutes.\n"
)

func (m *Member) isElector() bool { return m.Source.Identity().Role == identity.RoleElector }

// overdue reports whether an elector has not written its certificate for so long that it may have been swept. The wall
// clock counts, too, because only that one goes on while a machine is suspended.
func (m *Member) overdue() bool {
	return m.isElector() && max(time.Since(m.published), time.Since(m.published.Round(0))) > 2*electorRenewal
}

// sweepElectors returns once the certificates of this elector's predecessors have expired, because only a start adds one.
func (m *Member) sweepElectors(ctx context.Context) {
	for range electorExpiry/electorRenewal + 3 {
		if err := m.deleteExpired(ctx); err != nil {
			m.dir.log.Debug("the certificates of dead electors stay for now", "error", err)
		}
		if wait.For(ctx, electorRenewal) != nil {
			return
		}
	}
}

func (m *Member) deleteExpired(ctx context.Context) error {
	stale, err := m.listStale(ctx, identity.RoleElector, electorExpiry)
	if err != nil {
		return err
	}
	for _, o := range stale {
		b, now, err := objectstore.ReadAll(ctx, m.dir.store, o.Key, maxCertificate)
		// A renewal has the same bytes, and so on S3 the same version. Only its time tells.
		if err == nil && bytes.HasSuffix(b, []byte(renewalNote)) && now.Modified.Sub(o.Modified) < electorRenewal {
			err = m.deleteVersion(ctx, o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
