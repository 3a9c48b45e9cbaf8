package primary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/kv/limit"
	"github.com/netsy-io/netsy/pkg/record"
)

// logNext uploads the next chunk, if one is due. When the object log commits, every batch is due immediately. When acks
// commit, only committed batches are uploaded, once they are large or old enough. A lone node with a loss window also
// includes its uncommitted batches.
func (c *committer) logNext(now time.Time) {
	if c.logging || len(c.unlogged) == 0 || (!c.mode().flushesImmediately() && !c.flushDue(now)) {
		return
	}
	if b := c.unlogged[0]; b.inherited {
		c.logInherited(b, now)
		return
	}
	upTo := c.ledger.acknowledged
	if c.mode().flushesImmediately() || c.ledger.lossWindow() > 0 {
		upTo = c.ledger.assigned
	}
	n, bytes := nextChunk(c.unlogged, upTo)
	if n == 0 {
		return
	}
	batches, after := c.unlogged[:n], c.ledger.logged
	c.logging, c.uploadingTo = true, batches[n-1].last
	c.term.uploading.Store(new(now))
	c.job(func(ctx context.Context) func() error {
		var info objectlog.ChunkInfo
		all, err := loadBatches(ctx, c.term.cfg.Store, after, batches)
		if err == nil {
			info, err = c.log.Append(ctx, all)
		}
		return func() error {
			return c.logged(n, bytes, info, err)
		}
	})
}

// noteRoundTrip publishes the bucket's latency to the sequencer, which uses it for batchDelay.
func (c *committer) noteRoundTrip() {
	switch {
	case c.mode().counts():
		c.term.roundTrip.Store(0)
	case !c.logging: // during an upload, the job owns the writer
		c.term.roundTrip.Store(int64(c.log.RoundTrip()))
	}
}

// nextChunk returns the number and total size of the leading batches, up to revision upTo, that form the next chunk. It
// never splits a batch.
func nextChunk(batches []*batch, upTo record.Revision) (n, bytes int) {
	records, encoded := 0, int64(0)
	for _, b := range batches {
		encoded += b.encoded
		if b.last > upTo || bytes >= maxBatchBytes || records >= objectlog.ChunkRecords || (n > 0 && encoded > limit.Chunk) {
			break
		}
		n, bytes, records = n+1, bytes+b.bytes, records+b.count
	}
	return n, bytes
}

// flushDue reports whether the committed backlog is large or old enough to upload, or an upload was requested.
func (c *committer) flushDue(now time.Time) bool {
	if c.ledger.lossWindow() > 0 {
		return c.windowDue(now)
	}
	return c.unlogged[0].inherited || (c.unlogged[0].last <= c.ledger.acknowledged &&
		(c.unloggedB >= c.term.cfg.FlushBytes() || c.ledger.assigned-c.ledger.logged >= flushRevisions ||
			now.Sub(c.unlogged[0].taken) >= c.term.cfg.FlushAge() || len(c.toLog) > 0))
}

// answerLogged answers the logUpTo requests whose revision the object log has reached. During an outage of the bucket,
// it fails the remaining requests.
func (c *committer) answerLogged() {
	c.toLog = slices.DeleteFunc(c.toLog, func(q request) bool {
		switch {
		case q.rev <= c.ledger.logged:
			q.done <- nil
		case c.term.space.overdueBacklog() != nil:
			q.done <- errBacklog
		default:
			return false
		}
		return true
	})
}

func (c *committer) logged(n, bytes int, info objectlog.ChunkInfo, err error) error {
	c.logging = false
	began := *c.term.uploading.Swap(nil)
	if err != nil {
		return slotError(c.term.cfg.Epoch, err)
	}
	if c.mode() == falling {
		c.swapWindow.open(began)
	}
	if c.backlogTakesLong() { // the time of a smaller chunk shows the latency rather than the rate
		c.uploadRate.observe(uploadCost(int64(bytes), info.Last.Revision-c.ledger.logged), began, time.Now())
	}
	clear(c.unlogged[:n])
	c.unlogged = c.unlogged[n:]
	c.unloggedB -= int64(bytes)
	c.ledger.logged = info.Last.Revision
	c.chunk, c.loggedAt = info, time.Now()
	c.term.loggedKey.Store(new(info.KeyID))
	c.feed.Logged(info.First, info.Last)
	c.noteLogged()
	c.answerLogged()
	return nil
}

// noteLogged records the last chunk in the local store, once the store has all of that chunk's records.
func (c *committer) noteLogged() {
	if c.chunk.First > 0 && c.chunk.Last.Revision <= c.ledger.stored {
		c.term.cfg.Store.SetLogged(c.chunk.First, c.chunk.Last)
	}
}

// slotError converts a lost slot into a HigherEpochError, because only a later term can have won it.
func slotError(own record.Epoch, err error) error {
	if lost, ok := errors.AsType[*objectlog.SlotLostError](err); ok {
		return &HigherEpochError{Own: own, Seen: lost.Winner.Epoch, Where: lost.Key}
	}
	return fmt.Errorf("primary: object log: %w", err)
}

// flushDeadline returns the time at which the backlog's age makes an upload due.
func (c *committer) flushDeadline() (time.Time, bool) {
	if len(c.unlogged) == 0 || c.logging {
		return time.Time{}, false
	}
	if w := c.ledger.lossWindow(); w > 0 {
		return c.unlogged[0].taken.Add(uploadAfter(w)), true
	}
	if c.unlogged[0].last > c.ledger.acknowledged {
		return time.Time{}, false
	}
	return c.unlogged[0].taken.Add(c.term.cfg.FlushAge()), true
}
