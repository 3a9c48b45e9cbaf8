package journal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/record"
)

const salt Salt = 0x5a175a175a175a17

func begin(t testing.TB) (w *Writer, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "journal")
	w, err := Open(path)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, w.Close()) })
	w.Begin(salt)
	return w, path
}

// frameOf returns a frame with one revision, whose data can't be compressed.
func frameOf(rev record.Revision, size int) Frame {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(rev), byte(rev >> 8)}).Read(data)
	return Frame{After: rev - 1, Last: rev, Data: data}
}

func same(a, b []Frame) bool {
	return slices.EqualFunc(a, b, func(a, b Frame) bool { return a.After == b.After && a.Last == b.Last && bytes.Equal(a.Data, b.Data) })
}

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	testutil.Must(t, err)
	return b
}

func TestUnfoldedFramesSurviveWraps(t *testing.T) {
	w, path := begin(t)
	random := rand.New(rand.NewPCG(1, 2))
	var (
		folded  record.Revision
		want    []Frame
		refused int
	)
	for rev := record.Revision(1); refused < 4; {
		f := frameOf(rev, []int{1, 480, 5000, MaxData}[random.IntN(4)])
		err := w.Append(f, folded)
		if err == nil {
			want, rev = append(want, f), rev+1
			continue
		}
		testutil.ErrorIs(t, "a full journal", err, ErrRefused)
		testutil.Equal(t, "whether it is half full", w.HalfFull(), true)
		if got, err := Read(path, salt, folded); err != nil || !same(got, want) {
			t.Fatalf("after revision %d: %d frames, %v; want %d", folded, len(got), err, len(want))
		}
		n := len(want) * 2 / 3
		folded, want, refused = want[n-1].Last, want[n:], refused+1
	}
	testutil.Equal(t, "the file's size", len(readFile(t, path)), Size)
}

// Whichever sectors of the last write reach the disk, the earlier frames stay, and the last one is whole or absent.
func TestTornFrameIsNoDamage(t *testing.T) {
	w, path := begin(t)
	want := []Frame{frameOf(1, 100), frameOf(2, 700), frameOf(3, 4*sectorSize)}
	testutil.Must(t, errors.Join(w.Append(want[0], 0), w.Append(want[1], 0)))
	before, at := readFile(t, path)[:1<<18], int(w.ring.next)
	testutil.Must(t, w.Append(want[2], 0))
	after := readFile(t, path)
	if !bytes.Equal(before[:at], after[:at]) || at%w.align != 0 {
		t.Fatal("the write has touched a sector of a synced frame")
	}
	const sectors, all = 5, 1<<5 - 1
	for written := range all + 1 {
		file := slices.Clone(before)
		for i := range sectors {
			if written&(1<<i) != 0 {
				copy(file[at+i*sectorSize:][:sectorSize], after[at+i*sectorSize:])
			}
		}
		if got, err := continuing(framesIn(file, salt), 0); err != nil || !same(got, want[:2+written/all]) {
			t.Errorf("sectors %05b: %d frames, %v", written, len(got), err)
		}
	}
}

func TestEachFlippedBitOfAnEarlierFrameIsAGap(t *testing.T) {
	file, want := make([]byte, 3*sectorSize+maxEncoded), []Frame{frameOf(1, 20), frameOf(2, 20), frameOf(3, 20)}
	var length int
	for i, f := range want {
		length = f.encode(file[i*sectorSize:], salt)
	}
	file = file[:3*sectorSize]
	for bit := range 8 * length {
		file[sectorSize+bit/8] ^= 1 << (bit % 8)
		if got, err := continuing(framesIn(file, salt), 0); !errors.Is(err, ErrGap) || !same(got, want[:1]) {
			t.Fatalf("bit %d: %d frames, %v", bit, len(got), err)
		}
		file[sectorSize+bit/8] ^= 1 << (bit % 8)
	}
}

// Every set of frames, for each tail: the result is the longest run that continues the tail, and a later frame is a gap.
func TestContinuing(t *testing.T) {
	const n = 5
	for present := range 1 << n {
		for tail := range record.Revision(2*n + 1) {
			var frames, want []Frame
			end, gap := tail, false
			for i := range record.Revision(n) {
				f := Frame{After: 2 * i, Last: 2*i + 2}
				if present&(1<<i) == 0 {
					continue
				}
				if frames = append([]Frame{f}, frames...); f.After == end {
					want, end = append(want, f), f.Last
				}
				gap = gap || f.Last > end
			}
			if got, err := continuing(frames, tail); !same(got, want) || errors.Is(err, ErrGap) != gap {
				t.Errorf("frames %05b after %d: %v, %v", present, tail, got, err)
			}
		}
	}
}

func TestFramesOfAnotherSaltDontExist(t *testing.T) {
	w, path := begin(t)
	testutil.Must(t, errors.Join(w.Append(frameOf(1, 10), 0), w.Append(frameOf(2, 10), 0)))
	w.Begin(salt + 1)
	testutil.Must(t, w.Append(frameOf(1, 99), 0))
	if got, err := Read(path, salt+1, 0); err != nil || !same(got, []Frame{frameOf(1, 99)}) {
		t.Errorf("%d frames, %v", len(got), err)
	}
}

// A new process must not overwrite the frames of the one before, which the database may still lack.
func TestReopenedJournalRefusesFramesUntilBegun(t *testing.T) {
	first, path := begin(t)
	testutil.Must(t, first.Append(frameOf(1, 10), 0))
	w, err := Open(path)
	testutil.Must(t, err)
	defer w.Close()
	testutil.ErrorIs(t, "an append", w.Append(frameOf(2, 10), 0), ErrRefused)
	if got, err := Read(path, salt, 0); err != nil || len(got) != 1 {
		t.Errorf("%d frames, %v", len(got), err)
	}
}

type faultyFile struct {
	File
	written           int
	writeErr, syncErr error
}

func (f faultyFile) WriteAt([]byte, int64) (int, error) { return f.written, f.writeErr }
func (f faultyFile) Sync() error                        { return f.syncErr }

func TestOnlyAFrameThatCantBeOnTheDiskIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		file faultyFile
		want error
	}{
		"full disk":               {faultyFile{writeErr: syscall.ENOSPC}, ErrRefused},
		"full within the padding": {faultyFile{written: 500, writeErr: syscall.ENOSPC}, syscall.ENOSPC},
		"failed write":            {faultyFile{writeErr: syscall.EIO}, syscall.EIO},
		"full at the sync":        {faultyFile{written: sectorSize, syncErr: syscall.ENOSPC}, syscall.ENOSPC},
	} {
		w, _ := begin(t)
		c.file.File, w.File = w.File, &c.file
		testutil.ErrorIs(t, name, w.Append(frameOf(1, 10), 0), c.want)
	}
}

func TestTooLargeAFrameIsRefused(t *testing.T) {
	w, _ := begin(t)
	testutil.ErrorIs(t, "an append", w.Append(frameOf(1, MaxData+1), 0), ErrRefused)
}

func FuzzRead(f *testing.F) {
	file := make([]byte, sectorSize+maxEncoded)
	frameOf(1, 30).encode(file, salt)
	f.Add(file[:sectorSize+Frame{After: 1, Last: 3, Data: make([]byte, 900)}.encode(file[sectorSize:], salt)], int64(0))
	f.Fuzz(func(t *testing.T, file []byte, tail int64) {
		frames, _ := continuing(framesIn(file, salt), record.Revision(tail))
		for _, f := range frames {
			if f.After != record.Revision(tail) || len(f.Data) > MaxData {
				t.Fatalf("a frame of %d bytes after %d, at the tail %d", len(f.Data), f.After, tail)
			}
			tail = int64(f.Last)
		}
	})
}
