package disklog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/block"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// flipped returns a closed directory in which one bit of the key or the value of revision 3 is wrong.
func flipped(t *testing.T, in string) (dir string) {
	t.Helper()
	b := begin(t)
	b.put(t, "before", testutil.Incompressible(3*block.Size))
	b.put(t, "the key", "the value")
	b.put(t, "after", testutil.Incompressible(3*block.Size))
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	file := readFile(t, filepath.Join(b.db.dir, dbName))
	if !bytes.Contains(file, []byte(in)) {
		t.Fatalf("the file has no %q", in)
	}
	write(t, filepath.Join(b.db.dir, dbName), bytes.ReplaceAll(file, []byte(in), []byte("u"+in[1:])))
	return b.db.dir
}

func TestDamagedKeyIsFoundAtStart(t *testing.T) {
	if _, err := Open(t.Context(), options(flipped(t, "the key"))); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
}

// A missing key block at or below the purged revision leaves no gap that the state scan could detect.
func TestMissingBlockIsFoundAtStart(t *testing.T) {
	p := newPods(t, withoutPurger(openDir(t, t.TempDir())), 1000, 1)
	p.compact(t)
	p.tamper(t, "DELETE FROM key_blocks WHERE id = (SELECT min(id) FROM key_blocks)")
	p.Close()
	if _, err := Open(t.Context(), options(p.db.dir)); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
}

// Startup reads no values, so it misses the damage. Every way of reading the value detects it and calls ReadFailed.
func TestDamagedValueIsNeverRead(t *testing.T) {
	dir := flipped(t, "the value")
	for name, read := range map[string]func(*Log) error{
		"values":  func(s *Log) error { _, err := lastState(t, s).values(ctx, s, kvbase.Reading{}); return err },
		"records": func(s *Log) error { return s.Records(ctx, 3, 3, func(*record.Record) error { return nil }) },
		"events": func(s *Log) error {
			return s.Events(ctx, 3, 3, []byte{0}, []byte{0}, func(record.Revision, []*mvccpb.Event) error { return nil })
		},
		"copy": func(s *Log) error {
			c, err := s.Copy(ctx, 0)
			if err != nil {
				return err
			}
			defer c.Close()
			for err == nil {
				_, err = c.Next(ctx)
			}
			return err
		},
	} {
		var told error
		o := options(dir)
		o.ReadFailed = func(err error) { told = err }
		s := open(t, o)
		publishAt(t, s, 4)
		if keys := len(lastState(t, s).keys); told != nil || keys != 3 {
			t.Fatalf("at the start: %v, %d keys", told, keys)
		}
		if err := read(s); !errors.Is(err, ErrCorrupt) || !errors.Is(told, ErrCorrupt) {
			t.Errorf("%s: %v, told of %v", name, err, told)
		}
		s.Close()
	}
}

// The scrubber finds damage in unread data, respects its rate limit, and repeats daily.
func TestScrub(t *testing.T) {
	testutil.Bubble(t, func(t *testing.T) {
		told := make(chan error, 1)
		o := options(t.TempDir())
		o.ReadFailed = func(err error) { told <- err }
		p := newPods(t, open(t, o), 4*scrubPages, block.Size)
		ctx, stop := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer stop()
		start := time.Now()
		go p.Scrub(ctx)
		time.Sleep(time.Hour)
		if len(told) > 0 {
			t.Fatal(<-told)
		}
		p.tamper(t, "UPDATE value_blocks SET checksum = checksum + 1 WHERE id = (SELECT max(id) FROM value_blocks)")
		err := <-told
		if took := time.Since(start) - scrubInterval; !errors.Is(err, ErrCorrupt) || took < 6*scrubPause || took > 10*scrubPause {
			t.Errorf("after a day and %v: %v", took, err)
		}
	})
}

func TestSplitCoversEachBlockOnce(t *testing.T) {
	s := openDir(t, t.TempDir())
	const blocks = 200
	s.tamper(t, fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
		INSERT INTO key_blocks SELECT i + (i > 100) * (1 << 50), 0, 0, 0, 0, X'' FROM n`, blocks))
	spans, err := idSpan{1, blocks + 1<<50}.split(ctx, s.db.readDB, 8)
	if err != nil || len(spans) != 8 {
		t.Fatal(spans, err)
	}
	next := int64(1)
	for _, span := range spans {
		if span.low%(1<<50) != next || span.high-span.low != blocks/8-1 {
			t.Fatal(spans)
		}
		next += blocks / 8
	}
}
