package disklog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/journal"
	"github.com/netsy-io/netsy/pkg/record"
)

// This file makes small appends durable in the journal, and folds them into SQLite. See DESIGN.md.

const (
	// A fold is due once the journal has this many bytes of keys and values, or has had a record for this long.
	foldBytes = 512 << 10
	foldAfter = time.Second

	// maxUnfolded bounds the memory of the journal's records, and the size of a fold, however well they compress.
	maxUnfolded = 4 << 20
)

// unfolded holds the records that are durable only in the journal.
type unfolded struct {
	block.Recent
	bytes int // see spaceOf
}

// appendFrameData appends the data of a frame: the logged position, and then the batch. After a crash, only that position
// tells the node that the bucket was rolled back meanwhile, so it must not wait for a fold.
func appendFrameData(data []byte, logged loggedPos, b block.Batch) []byte {
	for _, n := range [...]int64{int64(logged.first), int64(logged.pos.Epoch), int64(logged.pos.Revision)} {
		data = binary.AppendVarint(data, n)
	}
	return append(data, b...)
}

func parseFrameData(data []byte) (logged loggedPos, _ block.Batch, _ error) {
	for _, field := range [...]*int64{(*int64)(&logged.first), (*int64)(&logged.pos.Epoch), (*int64)(&logged.pos.Revision)} {
		value, n := binary.Varint(data)
		if n <= 0 {
			return loggedPos{}, nil, &block.DamageError{What: "a frame of the journal is malformed"}
		}
		*field, data = value, data[n:]
	}
	return logged, data, nil
}

func spaceOf(recs []record.Record) (bytes int) {
	for i := range recs {
		bytes += block.SpaceOf(&recs[i])
	}
	return bytes
}

// with returns u and the records of b. They may share memory, so only the latest result may be extended again.
func (u unfolded) with(b block.Batch) (*unfolded, error) {
	recs, err := b.AppendRecords(u.Records)
	if err != nil {
		return nil, err
	}
	return &unfolded{block.Recent{After: u.After, Records: recs}, u.bytes + spaceOf(recs[len(u.Records):])}, nil
}

// without returns the rest of u after a transaction that has folded its beginning, and has left SQLite with the given tail.
func (u unfolded) without(folded *unfolded, tail record.Pos) *unfolded {
	rest := append([]record.Record(nil), u.Records[len(folded.Records):]...) // a copy, so that the folded records are freed
	return &unfolded{block.Recent{After: tail, Records: rest}, u.bytes - folded.bytes}
}

// appendToJournal is the part of Log.append that needs no transaction. It returns journal.ErrRefused if the records
// must go to SQLite. The caller holds tailMu.
func (db *database) appendToJournal(recs []record.Record, allowed func(*durable, []record.Record) error) error {
	if err := db.mayWrite(opAppend); err != nil {
		return err
	}
	now := *db.state.Load()
	next, u := now, db.unfolded.Load()
	if err := allowed(&next, recs); err != nil {
		return err
	}
	changesMoreThanTail := next != now
	if changesMoreThanTail || db.folder.failed.Load() || spaceOf(recs) > journal.MaxData || u.bytes >= maxUnfolded {
		return journal.ErrRefused
	}
	if err := checkOrder(now.tail, recs); err != nil {
		return err
	}
	batch, err := block.NewBatch(recs)
	if err != nil {
		return err
	}
	writing := time.Now()
	db.frameData = appendFrameData(db.frameData[:0], *db.logged.Load(), batch)
	frame := journal.Frame{After: now.tail.Revision, Last: recs[len(recs)-1].Revision, Data: db.frameData}
	if err := db.journal.Append(frame, u.After.Revision); errors.Is(err, journal.ErrRefused) {
		return err
	} else if err != nil { // the frame may reappear at a restart, and a later sync would prove nothing about it
		return db.poison(fmt.Errorf("%w: write the journal: %w", ErrDisk, err))
	}
	db.metrics.fsyncSeconds.Observe(time.Since(writing).Seconds())
	return db.installBatch(batch)
}

// installBatch makes a batch that is in the journal part of the current state.
func (db *database) installBatch(b block.Batch) error {
	db.installMu.Lock()
	defer db.installMu.Unlock()
	u, err := db.unfolded.Load().with(b)
	if err != nil {
		return db.poison(err)
	}
	db.install(*db.state.Load(), u)
	db.folder.wake(u.bytes >= foldBytes || db.journal.HalfFull())
	return nil
}

// folder moves the journal's records to SQLite, in the background.
type folder struct {
	db      *database
	waiting chan struct{} // signalled when the journal has records
	due     chan struct{} // signalled when it has enough of them
	done    sync.WaitGroup

	// failed is set from a failed fold to the next commit. Appends then go to SQLite, so that their callers see the error.
	failed atomic.Bool
}

func newFolder(db *database) *folder {
	return &folder{db: db, waiting: make(chan struct{}, 1), due: make(chan struct{}, 1)}
}

// start starts the folder, which begins with the records that Open has found. It runs until the log's context is done.
func (f *folder) start() {
	f.wake(true)
	f.done.Go(func() { f.run(f.db.ctx) })
}

func (f *folder) wake(due bool) {
	notify(f.waiting)
	if due {
		notify(f.due)
	}
}

// folded is called when a commit is installed. It withdraws the signals of the appends during that commit, which counted
// the records that it has taken.
func (f *folder) folded() {
	f.failed.Store(false)
	select {
	case <-f.due:
	default:
	}
}

func (f *folder) run(ctx context.Context) {
	for {
		select {
		case <-f.waiting:
		case <-ctx.Done():
			return
		}
		select {
		case <-f.due:
		case <-time.After(foldAfter):
		case <-ctx.Done():
			return
		}
		if f.db.fold() != nil {
			f.failed.Store(true)
		}
	}
}

// fold moves the journal's records to SQLite. Appends go on meanwhile.
func (db *database) fold() error {
	if len(db.unfolded.Load().Records) == 0 {
		return nil
	}
	return db.writeBesideAppends(opAppend, func(*writer, *durable) error { return nil })
}

// notify wakes the goroutine that waits on c, unless a signal is already pending.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
