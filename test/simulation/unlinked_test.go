package simulation

import (
	"testing"
	"time"
)

// TestDeletedDataDirectories deletes the directories of running nodes while only they have a write. Each node must exit,
// but only once the write is in the bucket, however long that takes.
func TestDeletedDataDirectories(t *testing.T) {
	for name, outage := range map[string]time.Duration{"bucket-works": 0, "bucket-is-away": 2 * stopWithin} {
		play(t, name, 3, func(g *group) {
			g.excuse(time.Hour)
			if outage > 0 {
				g.bucket.setOutage("", outChunks)
			}
			acknowledged := g.write(g.primary())
			incarnations := map[*machine]string{}
			for _, m := range g.present() {
				incarnations[m] = m.node.Load().Incarnation()
				m.defective.Store(true) // it may exit by itself
				if err := m.wipe(); err != nil {
					_ = g.fail("deleting the directory of %s: %v", m, err)
				}
			}
			g.wait(outage)
			g.bucket.repair()
			g.wait(time.Minute)
			if end, err := g.logEnd(); err != nil || int64(end) < acknowledged {
				_ = g.fail("the log ends at revision %d (error: %v), and lacks the acknowledged %d", end, err, acknowledged)
			}
			for m, old := range incarnations {
				if n := m.node.Load(); n == nil || n.Incarnation() == old {
					_ = g.fail("%s has not started again with a new directory", m)
				}
				m.defective.Store(false)
			}
			g.expectVoters(3)
		})
	}
}
