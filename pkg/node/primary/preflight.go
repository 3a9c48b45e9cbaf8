package primary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/node/catchup"
	"github.com/netsy-io/netsy/pkg/record"
)

// preflight takes a node from being named Primary to being active. See "Starting" in DESIGN.md. It may need several
// passes: whenever an older Primary wins a slot first, the preflight adopts that chunk and starts again.
type preflight struct {
	cfg        Config
	log        hclog.Logger
	startState func() (StartState, error)  // blocks until cluster.json has been read
	checkEpoch func(context.Context) error // reads cluster.json, and fails if a later epoch has begun
	elected    bool                        // false for a stopping node, which uploads without an election
	loss       registry.Loss               // the last accepted loss, as of the seal
	noted      bool                        // this preflight has recorded loss in cluster.json
	inherited  *batch                      // the records up to a deferred seal that the log lacks; nil unless the seal is deferred
}

// run performs the preflight. It returns a writer that appends to the object log after the seal and any jump.
func (p *preflight) run(ctx context.Context) (*objectlog.Writer, error) {
	if _, err := p.cfg.Store.Serve(ctx, p.cfg.Epoch); err != nil {
		return nil, err
	}
	if p.cfg.Loaded != nil {
		select {
		case <-p.cfg.Loaded:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	for {
		end, err := p.catchUp(ctx)
		if err != nil {
			return nil, fmt.Errorf("catching up with the object log: %w", err)
		}
		writer := p.cfg.Log.NewWriter(p.cfg.Epoch, p.cfg.Self.NodeID, end.Last.Revision+1)
		err = p.uploadAndSeal(ctx, writer, end)
		if err == nil {
			err = p.finishJump(ctx, writer)
		}
		if err == nil {
			return writer, nil
		}
		if errors.Is(err, datafile.ErrTooLarge) {
			if err := p.dropOversized(ctx, writer.Next(), err); err != nil {
				return nil, err
			}
			continue
		}
		var lost *objectlog.SlotLostError
		if !errors.As(err, &lost) {
			return nil, err
		}
		if lost.Winner.Epoch > p.cfg.Epoch {
			return nil, &HigherEpochError{Own: p.cfg.Epoch, Seen: lost.Winner.Epoch, Where: lost.Key}
		}
		p.log.Info("adopting a chunk of an older term", "event", logevent.PreflightAdopt, "key", lost.Key, "epoch", lost.Winner.Epoch)
	}
}

// Upload is the first half of a preflight, for a stopping node. It appends the local records that
// the object log lacks, and begins no term. No other node may write chunks in cfg.Epoch. The
// argument s comes from the cluster.json that began that epoch. checkEpoch must read
// cluster.json, and fail if a later epoch has begun.
func Upload(ctx context.Context, cfg Config, s StartState, checkEpoch func(context.Context) error) error {
	cfg.complete()
	p := preflight{
		cfg:        cfg,
		log:        cfg.Logger,
		checkEpoch: checkEpoch,
		startState: func() (StartState, error) { return s, nil },
	}
	end, err := p.catchUp(ctx)
	if err != nil {
		return err
	}
	return p.upload(ctx, cfg.Log.NewWriter(cfg.Epoch, cfg.Self.NodeID, end.Last.Revision+1), cfg.Store.Tail().Revision)
}

// catchUp brings the local copy to the end of the object log, and returns that end. Where the two differ, the log wins.
// The local records that remain beyond that end may be uploaded.
func (p *preflight) catchUp(ctx context.Context) (objectlog.End, error) {
	end, err := catchup.CatchUp(ctx, catchup.Config{
		Store: p.cfg.Store, Log: p.cfg.Log, Snapshots: p.cfg.Snapshots, Limit: p.cfg.Epoch, Logger: p.log, Metrics: p.cfg.LoadMetrics,
	})
	if later, ok := errors.AsType[*catchup.HigherEpochError](err); ok {
		err = &HigherEpochError{Own: p.cfg.Epoch, Seen: later.Seen, Where: later.Key}
	}
	// A chunk names its writer's epoch, but a snapshot doesn't. It could hide a later Primary that has deferred its seal.
	if err == nil && end.Chunk.Key == "" && end.Last.Revision > 0 {
		err = p.checkEpoch(ctx)
	}
	if err == nil && p.cfg.Store.Tail().Revision > end.Last.Revision {
		err = p.dropSuperseded(ctx, end.Last.Revision)
	}
	if err == nil {
		err = p.checkFloor(ctx, end.Last.Revision)
	}
	return end, err
}

// checkFloor fails if neither the object log nor the local copy has all records that the log once had. It precedes the
// upload, because the log would win over a disk that still has those records. The argument logged is the end of the log.
func (p *preflight) checkFloor(ctx context.Context, logged record.Revision) error {
	st := p.cfg.Store
	s, err := p.startState()
	if err != nil {
		return err
	}
	tail := st.Tail()
	if short := s.floor().Compare(tail); short != nil {
		return short
	}
	// After an accepted loss, this disk may hold records that the Primary of the lost chunks has superseded.
	keep := max(logged, st.KnownCommitted())
	if tail.Epoch >= s.Logged.Epoch || keep >= tail.Revision {
		return nil
	}
	return p.dropAfter(ctx, keep, s.Logged.Epoch)
}

// uploadAndSeal uploads the local records that the log lacks, with their original epochs. It then wins the next slot
// with an epoch-start record, the seal, after which no older Primary can extend the log. The seal enters SQLite only
// after it has won its slot, unless it is deferred.
func (p *preflight) uploadAndSeal(ctx context.Context, w *objectlog.Writer, end objectlog.End) error {
	st := p.cfg.Store
	if tail := st.Tail(); tail.Revision > end.Last.Revision {
		if err := p.mayUpload(end); err != nil {
			return err
		}
		p.log.Info("uploading local records beyond the object log", "event", logevent.PreflightUpload, "from", end.Last.Revision+1, "to", tail.Revision)
		if err := p.uploadFirst(ctx, w, tail.Revision); err != nil || p.inherited != nil {
			return err
		}
		if err := p.upload(ctx, w, tail.Revision); err != nil {
			return err
		}
	}
	seal, err := p.newSeal(ctx, w.Next())
	if err != nil {
		return err
	}
	until, err := p.planJump(ctx, record.Pos{Epoch: end.Last.Epoch, Revision: w.Next() - 1})
	if err != nil {
		return err
	}
	recs := append([]record.Record{seal}, record.Skipped(seal, until)...)
	chunk, err := appendWithin(ctx, p.cfg.SlotTimeout, w, recs)
	if err != nil {
		return err
	}
	if err := st.Append(ctx, recs); err != nil {
		return err
	}
	st.SetLogged(chunk.First, chunk.Last)
	p.log.Info("sealed the object log", "event", logevent.PreflightSealed, "revision", seal.Revision, "epoch", p.cfg.Epoch)
	return nil
}

func (p *preflight) newSeal(ctx context.Context, rev record.Revision) (record.Record, error) {
	prev, err := p.cfg.Store.LastEpochStart(ctx)
	return record.EpochStart(rev, p.cfg.Epoch, p.cfg.Self.NodeID, prev, time.Now()), err
}

// dropOversized sets aside the local records from rev on, because no chunk can hold that revision. Earlier versions
// accepted such writes. No replica could receive one either, so neither rev nor any later revision was committed,
// unless the node acknowledged writes from its own disk. In that case an operator must accept the loss.
func (p *preflight) dropOversized(ctx context.Context, rev record.Revision, cause error) error {
	t, err := p.startState()
	if err != nil {
		return err
	}
	mayBeAcknowledged := fmt.Errorf("revision %d is too large for the object log, and may have been acknowledged; "+
		"all earlier revisions are in the bucket: stop the nodes, move their data directories away, start them again, "+
		"and, if they ask for it, run netsyctl cluster recover --accept-data-loss: %w", rev, cause)
	if t.Durability.Local != nil {
		return mayBeAcknowledged
	}
	p.log.Warn("dropping local records that were never committed: the first is too large for the object log",
		"event", logevent.LoadingTruncate, "after", rev-1, "local_tail", p.cfg.Store.Tail().String())
	err = p.cfg.Store.TruncateAfter(ctx, rev-1)
	if errors.Is(err, datafile.ErrTooLarge) {
		// A single record is too large to be set aside. Its revision did fit into a message, so a quorum may have committed it.
		return mayBeAcknowledged
	}
	return err
}

// mayUpload returns an error if the local records beyond end can't belong to this cluster. That is the case when the
// log still ends with the snapshot that the cluster began with: no Primary has written anything yet. The records then
// come from before a restore to an earlier point under the same cluster name, and the restore was meant to drop them.
func (p *preflight) mayUpload(end objectlog.End) error {
	if end.Chunk.Key != "" {
		return nil // a Primary has sealed the log
	}
	t, err := p.startState()
	if err == nil && t.Origin > 0 && end.Last.Revision == t.Origin {
		err = &BeyondOriginError{Origin: end.Last, Tail: p.cfg.Store.Tail()}
	}
	return err
}

// uploadFirst wins the next slot with local records. If those up to revision to need more than one
// chunk, it uploads only one revision, which takes least time, and tries to defer the seal.
func (p *preflight) uploadFirst(ctx context.Context, w *objectlog.Writer, to record.Revision) error {
	recs, err := readChunk(ctx, p.cfg.Store, w.Next(), to)
	if err != nil {
		return err
	}
	if recs[len(recs)-1].Revision == to {
		return p.appendChunk(ctx, w, recs)
	}
	if i := slices.IndexFunc(recs, func(r record.Record) bool { return r.Revision > recs[0].Revision }); i > 0 {
		recs = recs[:i]
	}
	if err := p.appendChunk(ctx, w, recs); err != nil {
		return err
	}
	return p.deferSeal(ctx, &recs[len(recs)-1])
}

// upload appends the local records from the writer's next slot up to revision to.
func (p *preflight) upload(ctx context.Context, w *objectlog.Writer, to record.Revision) error {
	for w.Next() <= to {
		recs, err := readChunk(ctx, p.cfg.Store, w.Next(), to)
		if err == nil {
			err = p.appendChunk(ctx, w, recs)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *preflight) appendChunk(ctx context.Context, w *objectlog.Writer, recs []record.Record) error {
	chunk, err := appendWithin(ctx, p.cfg.SlotTimeout, w, recs)
	if err == nil {
		p.cfg.Store.SetLogged(chunk.First, chunk.Last)
	}
	return err
}
