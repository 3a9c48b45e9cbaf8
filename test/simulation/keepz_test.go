package simulation

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// keepzWithin is how long a defective machine may take to ask for its replacement.
const keepzWithin = 70 * time.Second

// TestKeepz checks which machines ask to be replaced. One that does must also exit with status 0.
func TestKeepz(t *testing.T) {
	for d, code := range map[defect]string{
		{ofDisk, isFull}: "disk", {ofDisk, isSlow}: "disk",
		{ofBucketReads, isHung}: "storage_away", {ofBucketWrites, isRefused}: "storage_away",
		{ofInbound, isHung}: "cut_off", {ofOutbound, isRefused}: "cut_off",
	} {
		play(t, d.String(), 3, func(g *group) {
			m := g.primary()
			g.excuse(greyStall)
			g.inject(m, d)
			g.expectUnwanted(code, m)
			g.terminate(m)
		})
	}
	play(t, "all-disks-fill-in-turn", 3, func(g *group) {
		g.excuse(time.Hour)
		for _, m := range append(g.replicas(), g.primary()) {
			g.setDefect(m, defect{ofDisk, isFull})
			g.wait(greyStall)
		}
		g.expectUnwanted("")
		g.eachMember(func(m *machine) { g.setDefect(m, defect{}) })
	})
	play(t, "voter-in-an-outage", 3, func(g *group) {
		g.excuse(time.Hour)
		g.kill(g.replicas()[1]) // the last other voter can be dropped only after an upload
		g.settle()
		m := g.replicas()[0]
		g.bucket.setOutage("", outChunks)
		g.write(m)
		g.setDefect(m, defect{ofDisk, isFull})
		g.expectUnwanted("")
		g.setDefect(m, defect{})
		g.bucket.repair()
	})
	playDamage(t, "lone-full-disk", chunkDeleted, oneCopy, func(d *damaged) {
		m := d.primary()
		d.setDefect(m, defect{ofDisk, isFull})
		o := d.client.write(keyPrefix + "refused")
		o.Client, o.Node = d.client.name, m.name
		d.client.do(d.ctx, o)
		d.expectUnwanted("")
		d.restoreChunk()
		d.expectUnwanted("disk", m)
		d.setDefect(m, defect{})
	})
	playDamage(t, "never-joined", chunkIntact, oneCopy, func(d *damaged) {
		old := d.primary()
		d.bucket.setOutage("", outChunks) // no term can begin
		d.stop(old)
		d.expectUnwanted("never_joined", d.launchIdle())
		d.bucket.repair()
		d.expectUnwanted("")
	})
}

// expectUnwanted waits, and then checks that exactly the given machines ask to be replaced, with the given code.
func (g *group) expectUnwanted(code string, unwanted ...*machine) {
	g.wait(keepzWithin)
	for _, m := range g.present() {
		if keep, why := m.keepz(); keep == slices.Contains(unwanted, m) || !keep && !strings.Contains(why, `"code":"`+code) {
			_ = g.fail("/keepz of %s answers %s", m.name, why)
		}
	}
}
