package disklog

import (
	"bufio"
	"bytes"
	"context"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// SQLite treats the first invalid frame as the end of its WAL, and silently drops all later commits. That is right for
// a commit torn by a crash, but wrong for damage. See https://www.sqlite.org/fileformat2.html#walformat.

const (
	walHeaderSize   = 32
	frameHeaderSize = 24
)

// checkWAL returns ErrCorrupt if SQLite would drop synced commits from the WAL of the database at path. The database
// must be closed, and is not modified. found reports whether a WAL exists; a clean shutdown leaves none.
func checkWAL(ctx context.Context, path string) (found bool, err error) {
	f, err := os.Open(path + "-wal")
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	var damaged bool
	if err == nil {
		defer f.Close()
		damaged, err = hidesCommits(bufio.NewReaderSize(f, 256<<10), pageSizeOf(path))
		err = errors.Join(err, f.Sync()) // a killed process may have left a commit unsynced, but hidesCommits assumes that commits are synced
	}
	if err != nil {
		return true, fmt.Errorf("%w: read SQLite's log: %w", ErrDisk, err)
	}
	if !damaged {
		return true, nil
	}
	var loading bool // a load doesn't sync its commits, so a power cut may tear any of them
	err = peek(ctx, path, func(tx *sql.Tx) error {
		return tx.QueryRowContext(ctx, "SELECT count(*) > 0 FROM sqlite_schema WHERE name GLOB '*_loading'").Scan(&loading)
	})
	if err != nil || loading {
		return true, err
	}
	return true, fmt.Errorf("%w: %s is damaged, and the commits after the damage can't be read", ErrCorrupt, f.Name())
}

// pageSizeOf reads the page size from a database's header. It ignores read errors, which SQLite will report later.
func pageSizeOf(path string) int {
	var field [2]byte
	if f, err := os.Open(path); err == nil {
		defer f.Close()
		_, _ = f.ReadAt(field[:], 16)
	}
	return int(binary.BigEndian.Uint16(field[:]))
}

// hidesCommits reports whether a WAL has an invalid part, then the end of a commit, and then a frame of the next commit.
// The next commit began only after the sync of everything before it, so no crash can have torn the invalid part.
func hidesCommits(wal io.Reader, pageSize int) (bool, error) {
	header, frame := make([]byte, walHeaderSize), make([]byte, frameHeaderSize+pageSize)
	_, err := io.ReadFull(wal, header)
	var order binary.ByteOrder = binary.LittleEndian
	if header[3]&1 == 1 {
		order = binary.BigEndian
	}
	salt, previous := header[16:24], storedWALSum(header[24:])
	broken := header[0] == 0 || walSum{}.add(order, header[:24]) != previous
	if broken {
		order, salt = binary.NativeEndian, nil
	}
	for afterCommit := false; err == nil; {
		if _, err = io.ReadFull(wal, frame); err != nil {
			break
		}
		if salt == nil {
			salt = bytes.Clone(frame[8:16])
		}
		stored := storedWALSum(frame[16:])
		valid := bytes.Equal(frame[8:16], salt) && previous.add(order, frame[:8]).add(order, frame[frameHeaderSize:]) == stored
		if valid && broken && afterCommit {
			return true, nil
		}
		previous, broken, afterCommit = stored, broken || !valid, valid && binary.BigEndian.Uint32(frame[4:]) != 0
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return false, nil
	}
	return false, err
}

// walSum is the WAL's running checksum.
type walSum struct{ a, b uint32 }

func storedWALSum(b []byte) walSum {
	return walSum{binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])}
}

func (s walSum) add(order binary.ByteOrder, data []byte) walSum {
	for ; len(data) >= 8; data = data[8:] {
		s.a += order.Uint32(data) + s.b
		s.b += order.Uint32(data[4:]) + s.a
	}
	return s
}
