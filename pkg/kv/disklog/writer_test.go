package disklog

import (
	"database/sql"
	"errors"
	"fmt"
	"testing"

	"github.com/mattn/go-sqlite3"
)

// TestDiskFull simulates a full disk with SQLite's page limit.
func TestDiskFull(t *testing.T) {
	s := openDir(t, t.TempDir())
	if _, err := s.Serve(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	s.tamper(t, "PRAGMA max_page_count = 40")
	var err error
	before := *s.db.state.Load()
	for range 100 {
		before = *s.db.state.Load()
		if err = s.Append(t.Context(), next(s, beyondJournal)); err != nil {
			break
		}
	}
	if !errors.Is(err, ErrDisk) || errors.Is(err, ErrPoisoned) {
		t.Fatalf("append on a full disk: %v", err)
	}
	var se sqlite3.Error
	if !errors.As(err, &se) || se.Code != sqlite3.ErrFull {
		t.Fatalf("the cause is lost: %v", err)
	}
	unchanged(t, s, before)
	s.tamper(t, "PRAGMA max_page_count = 100000")
	if err := s.CheckDisk(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Append(t.Context(), next(s, 5000)); err != nil {
		t.Fatalf("append once there is room: %v", err)
	}
}

func TestDiskReadOnly(t *testing.T) {
	s := openDir(t, t.TempDir())
	if _, err := s.Serve(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	before := *s.db.state.Load()
	s.tamper(t, "PRAGMA query_only = ON")
	for name, op := range map[string]func() error{
		"append":  func() error { return s.Append(t.Context(), next(s, beyondJournal)) },
		"promise": func() error { _, err := s.Promise(t.Context(), 9); return err },
		"serve":   func() error { _, err := s.Serve(t.Context(), 9); return err },
		"check":   func() error { return s.CheckDisk(t.Context()) },
	} {
		if err := op(); !errors.Is(err, ErrDisk) || errors.Is(err, ErrPoisoned) {
			t.Errorf("%s: %v", name, err)
		}
		unchanged(t, s, before)
	}
	s.tamper(t, "PRAGMA query_only = OFF")
	if err := s.Append(t.Context(), next(s, 1)); err != nil {
		t.Fatal(err)
	}
}

// A COMMIT that SQLite refuses leaves the store unchanged.
func TestRefusedCommitChangesNothing(t *testing.T) {
	s := openDir(t, t.TempDir())
	if _, err := s.Serve(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	before := *s.db.state.Load()
	refuse := 1
	s.onWriter(t, func(c *sql.Conn) error {
		return c.Raw(func(c any) error {
			c.(*sqlite3.SQLiteConn).RegisterCommitHook(func() int { return refuse })
			return nil
		})
	})
	if err := s.Append(t.Context(), next(s, beyondJournal)); err == nil || errors.Is(err, ErrPoisoned) {
		t.Fatalf("append: %v", err)
	}
	if _, err := s.Promise(t.Context(), 4); err == nil {
		t.Fatal("promise")
	}
	unchanged(t, s, before)
	refuse = 0
	if err := s.Append(t.Context(), next(s, 1)); err != nil {
		t.Fatal(err)
	}
}

// A failed commit counts as refused only if it certainly stored nothing.
func TestCommitRule(t *testing.T) {
	for code := range sqlite3.ErrNo(30) {
		want := code == sqlite3.ErrFull || code == sqlite3.ErrReadonly || code == sqlite3.ErrConstraint || code == sqlite3.ErrBusy
		if got := commitRefused(fmt.Errorf("wrapped: %w", sqlite3.Error{Code: code})); got != want {
			t.Errorf("code %d: %v", code, got)
		}
	}
	if commitRefused(errors.New("lost")) || commitRefused(nil) {
		t.Error("an unknown error is no refusal")
	}
}

// After a commit with an unknown outcome, writes are refused, reads continue, and reopening the store recovers the
// actual state.
func TestUnknownCommitPoisons(t *testing.T) {
	dir := t.TempDir()
	b := beginWith(t, options(dir))
	b.put(t, "a", "1")
	before := *b.db.state.Load()
	b.db.writer.mu.Lock()
	err := b.db.commitFailed("append", sqlite3.Error{Code: sqlite3.ErrIoErr})
	b.db.writer.mu.Unlock()
	if !errors.Is(err, ErrPoisoned) || !errors.Is(err, ErrDisk) {
		t.Fatal(err)
	}
	for name, op := range map[string]func() error{
		"append":  func() error { return b.Append(t.Context(), next(b.Log, 1)) },
		"promise": func() error { _, err := b.Promise(t.Context(), 9); return err },
		"check":   func() error { return b.CheckDisk(t.Context()) },
		"compact": func() error { return b.Compact(t.Context(), 2) },
	} {
		if err := op(); !errors.Is(err, ErrPoisoned) {
			t.Errorf("%s: %v", name, err)
		}
	}
	unchanged(t, b.Log, before)
	s := reopen(t, b.Log, dir)
	if err := s.Append(t.Context(), next(s, 1)); err != nil {
		t.Fatal(err)
	}
}

// The store detects a change to the file that it didn't make.
func TestAnotherWriterPoisons(t *testing.T) {
	s := openDir(t, t.TempDir())
	s.tamper(t, "UPDATE meta SET promised = 7")
	if _, err := s.Promise(t.Context(), 3); !errors.Is(err, ErrPoisoned) {
		t.Fatal(err)
	}
}
