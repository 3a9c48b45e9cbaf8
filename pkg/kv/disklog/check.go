package disklog

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/sqlfile"
)

// Every read verifies the blocks that it uses. The checks in this file find damage before a read does.

const (
	// checkers is the number of connections that checkKeys uses. Key blocks are scattered among value blocks, which
	// defeats the kernel's read-ahead, but a disk can serve many reads in parallel.
	checkers = 16
	// blocksPerCheck is about how many blocks a checker gets at a time.
	blocksPerCheck = 1024
)

// checkKeys verifies that all key blocks are present and intact. That also warms the page cache for the scan that
// builds the state. It must not run concurrently with writes.
func (db *database) checkKeys(ctx context.Context) error {
	var (
		want int64
		all  idSpan
		read atomic.Int64
	)
	err := db.readDB.QueryRowContext(ctx, `SELECT coalesce((SELECT key_block_count FROM meta), 0),
		coalesce((SELECT min(id) FROM key_blocks), 0), coalesce((SELECT max(id) FROM key_blocks), 0)`).Scan(&want, &all.low, &all.high)
	if err != nil {
		return sqlfile.Wrap("check the keys", err)
	}
	defer wait.Every(progressEvery, func() {
		db.logger.Info("checking the local copy", "event", logevent.DataChecking,
			"read_mb", read.Load()*block.Size>>20, "of", want*block.Size>>20)
	})()
	spans, err := all.split(ctx, db.readDB, min(want/blocksPerCheck, 16*checkers))
	if err != nil {
		return sqlfile.Wrap("check the keys", err)
	}
	g, checking := errgroup.WithContext(ctx)
	g.SetLimit(checkers)
	for _, span := range spans {
		g.Go(func() error {
			c := block.NewCursor(checking, db.readDB, block.Live.Keys)
			defer c.Close()
			err := c.Between(span.low, span.high)
			for ; err == nil && c.Valid; err = c.Next() {
				read.Add(1)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if read.Load() != want {
		return fmt.Errorf("%w: it has %d blocks of keys, and should have %d", ErrCorrupt, read.Load(), want)
	}
	return checkTree(ctx, db.readDB)
}

// checkTree verifies that every key block is reachable in SQLite's B-tree, which has no checksums. The value table
// needs no such check, because a key without its value is detected when it is read.
func checkTree(ctx context.Context, q sqlfile.Querier) error {
	var result string
	var hidden int64
	err := q.QueryRowContext(ctx, `SELECT (SELECT * FROM pragma_quick_check('key_blocks')),
		coalesce((SELECT key_block_count FROM meta), 0) - (SELECT count(*) FROM key_blocks)`).Scan(&result, &hidden)
	switch {
	case err != nil:
		return sqlfile.Wrap("check the table of keys", err)
	case result != "ok":
		return &block.DamageError{What: result}
	case hidden != 0:
		return &block.DamageError{What: fmt.Sprintf("%d blocks of keys are missing", hidden)}
	}
	return nil
}

// checkIndexes verifies the indexes of the key table. q must provide a consistent view of the file.
func checkIndexes(ctx context.Context, q sqlfile.Querier) error {
	stored, err := readDurable(ctx, q)
	if err != nil {
		return err
	}
	r := block.NewReader(ctx, q, block.Live)
	defer r.Close()
	for _, kind := range block.IndexedKinds {
		for _, err := range r.EntriesOf(kind, stored.Counts) {
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// idSpan is an inclusive range of key block ids.
type idSpan struct{ low, high int64 }

// split repeatedly halves s until it has about the requested number of parts. It narrows each half to the block ids
// that exist, because revisions may have large gaps.
func (s idSpan) split(ctx context.Context, q sqlfile.Querier, parts int64) ([]idSpan, error) {
	if parts < 2 || s.low >= s.high {
		return []idSpan{s}, nil
	}
	left, right := s, s
	err := q.QueryRowContext(ctx, `SELECT (SELECT max(id) FROM key_blocks WHERE id <= ?1),
		(SELECT min(id) FROM key_blocks WHERE id > ?1)`, s.low+(s.high-s.low)/2).Scan(&left.high, &right.low)
	if err != nil {
		return nil, err
	}
	lower, err := left.split(ctx, q, parts/2)
	if err != nil {
		return nil, err
	}
	upper, err := right.split(ctx, q, parts/2)
	return append(lower, upper...), err
}

const (
	// The scrubber sleeps for scrubPause after every scrubPages, so it reads at most 16 MB/s, or 20 GB in 21 minutes.
	scrubPages = 256
	scrubPause = 64 * time.Millisecond
	// scrubInterval is the time between passes.
	scrubInterval = 24 * time.Hour
)

// Scrub slowly verifies all stored values and keys, immediately and then daily, until ctx is done. It reports damage to
// Options.ReadFailed. This finds damage in rarely read values while other copies of them are still intact.
func (l *Log) Scrub(ctx context.Context) {
	for {
		for _, t := range []*block.Table{block.Live.Values, block.Live.Keys} {
			err := l.db.scrub(ctx, t)
			if ctx.Err() == nil && (errors.Is(err, ErrCorrupt) || errors.Is(err, ErrDisk)) {
				l.db.readFailed(fmt.Errorf("checking the local copy in the background: %w", err))
			}
		}
		if wait.For(ctx, scrubInterval) != nil {
			return
		}
		// These checks come last, because Open has run them before the first pass. The error is ignored because db.read
		// reports any damage.
		_ = l.db.read(ctx, "check the local copy", func(tx sqlfile.Querier) error {
			_, err := verifyMeta(ctx, tx)
			return errors.Join(err, checkTree(ctx, tx), checkIndexes(ctx, tx))
		})
	}
}

// scrub verifies the blocks that t has now. Blocks that are appended meanwhile are left for the next pass.
func (db *database) scrub(ctx context.Context, t *block.Table) error {
	var end sql.NullInt64
	if err := db.readDB.QueryRowContext(ctx, "SELECT max(id) FROM "+t.Name).Scan(&end); err != nil {
		return sqlfile.Wrap("read "+t.Name, err)
	}
	for after := int64(0); ; {
		blocks, err := t.ReadAfter(ctx, db.readDB, after, scrubPages)
		if err != nil || len(blocks) == 0 {
			return err
		}
		if after = blocks[len(blocks)-1].ID; after >= end.Int64 {
			return nil
		}
		if err := wait.For(ctx, scrubPause*time.Duration(block.PagesOf(blocks))/scrubPages); err != nil {
			return err
		}
	}
}

// reportDamage calls Options.ReadFailed if err indicates damage. It returns err.
func (db *database) reportDamage(err error) error {
	if err != nil && (errors.As(err, new(*block.DamageError)) || sqlfile.IsMalformed(err)) {
		db.readFailed(err)
	}
	return err
}

// progressEvery is the interval between the progress reports of a start. A start that is quicker reports nothing.
const progressEvery = 5 * time.Second
