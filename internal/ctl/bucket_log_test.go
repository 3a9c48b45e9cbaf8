package ctl

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/ctl/bucketcmd"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/record"
)

func (k *kept) remove(key string) {
	k.t.Helper()
	if err := os.Remove(filepath.Join(k.dir, key)); err != nil {
		k.t.Fatal(err)
	}
}

func (k *kept) write(key string, b []byte) {
	k.t.Helper()
	if err := os.WriteFile(filepath.Join(k.dir, key), b, 0o600); err != nil {
		k.t.Fatal(err)
	}
}

func TestLog(t *testing.T) {
	k := keep(t)
	out, err := split(t, "log", "--config", k.config)
	if err != nil {
		t.Error(err)
	}
	golden(t, "log.txt", out)

	var l bucketcmd.LogOutput
	whole := "tombstone 1-0, freed 2-7, chunk 8-8, chunk 9-11, chunk 12-12, chunk 13-15, chunk 16-17"
	for _, source := range [][]string{{"--config", k.config}, {"--dir", k.dir}} {
		l = bucketcmd.LogOutput{}
		if err := splitJSON(t, &l, append([]string{"log", "-o", "json"}, source...)...); err != nil || kinds(l.Slots) != whole || l.Next != 0 || len(l.Snapshots) != 2 {
			t.Errorf("%v: %s", err, kinds(l.Slots))
		}
	}
	// Paging yields the same slots at every page size.
	for limit := 1; limit <= 7; limit++ {
		var all []string
		from := record.Revision(1)
		for from > 0 {
			var p bucketcmd.LogOutput
			if err := splitJSON(t, &p, "log", "--dir", k.dir, "-o", "json", "--limit", fmt.Sprint(limit), "--from", fmt.Sprint(from)); err != nil || len(p.Slots) == 0 || len(p.Slots) > limit+1 {
				t.Fatalf("%v: %+v", err, p)
			}
			all, from = append(all, kinds(p.Slots)), p.Next
		}
		if got := strings.Join(all, ", "); got != whole {
			t.Errorf("limit %d: %s", limit, got)
		}
	}
	// A page may begin in the middle of a chunk. The rest of that chunk is not reported as missing.
	l = bucketcmd.LogOutput{}
	if err := splitJSON(t, &l, "log", "--dir", k.dir, "-o", "json", "--from", "10"); err != nil || kinds(l.Slots) != "chunk 12-12, chunk 13-15, chunk 16-17" {
		t.Errorf("%v: %s", err, kinds(l.Slots))
	}
	for _, args := range [][]string{{"--from", "0"}, {"--limit", "-1"}, {"--limit", "1000"}, {"more"}} {
		if _, err := split(t, append([]string{"log", "--dir", k.dir}, args...)...); ExitStatus(err) != exitInconclusive {
			t.Errorf("%v: %v", args, err)
		}
	}
}

func TestLogOfDamage(t *testing.T) {
	head := "tombstone 1-0, freed 2-7, "
	for name, c := range map[string]struct {
		do   func(k *kept)
		want string
	}{
		"a gap":              {func(k *kept) { k.remove(objectlog.ChunkKey(13)) }, head + "chunk 8-8, chunk 9-11, chunk 12-12, gap 13-15!, chunk 16-17"},
		"a gap below a snap": {func(k *kept) { k.remove(objectlog.ChunkKey(9)) }, head + "chunk 8-8, gap 9-11!, chunk 12-12, chunk 13-15, chunk 16-17"},
		"no chunks behind": {func(k *kept) {
			k.remove(objectlog.ChunkKey(12))
			k.remove(objectlog.ChunkKey(13))
			k.remove(objectlog.ChunkKey(16))
		}, head + "chunk 8-8, chunk 9-11, gap 12-12!"},
		"a broken header": {func(k *kept) { k.write(objectlog.ChunkKey(9), []byte("\x05abcdefgh")) }, head + "chunk 8-8, damaged 9-0!, chunk 12-12, chunk 13-15, chunk 16-17"},
		"a broken last":   {func(k *kept) { k.damage(objectlog.ChunkKey(16)) }, head + "chunk 8-8, chunk 9-11, chunk 12-12, chunk 13-15, damaged 16-0!"},
		"a foreign name":  {func(k *kept) { k.write("chunks/x.netsy", k.bed.Get(objectlog.ChunkKey(16))) }, head + "chunk 8-8, chunk 9-11, chunk 12-12, chunk 13-15, chunk 16-17, foreign 0-0!"},
		"an overlap": {func(k *kept) {
			k.bed.Chunk(4, k.bed.Recs[13:15])
			k.write(objectlog.ChunkKey(14), k.bed.Get(objectlog.ChunkKey(14)))
		}, head + "chunk 8-8, chunk 9-11, chunk 12-12, chunk 13-15, chunk 14-15!, chunk 16-17"},
		"a tombstone":        {func(k *kept) { k.write(objectlog.ChunkKey(12), tombstoneOf(t, k.bed.Get(objectlog.ChunkKey(12)))) }, head + "chunk 8-8, chunk 9-11, tombstone 12-0!, chunk 13-15, chunk 16-17"},
		"a snapshot too far": {func(k *kept) { k.write(objectlog.SnapshotKey(20), nil) }, "tombstone 1-0, freed 2-7, chunk 8-8, chunk 9-11, chunk 12-12, chunk 13-15, chunk 16-17, gap 18-20!"},
		"a misplaced last":   {func(k *kept) { k.write(objectlog.ChunkKey(18), k.bed.Get(objectlog.ChunkKey(16))) }, head + "chunk 8-8, chunk 9-11, chunk 12-12, chunk 13-15, chunk 16-17, damaged 18-0!"},
		"one snapshot":       {func(k *kept) { k.remove(objectlog.SnapshotKey(7)) }, "tombstone 1-0!, chunk 8-8, chunk 9-11, chunk 12-12, chunk 13-15, chunk 16-17"},
	} {
		t.Run(name, func(t *testing.T) {
			k := keep(t)
			c.do(k)
			var l bucketcmd.LogOutput
			err := splitJSON(t, &l, "log", "--config", k.config, "-o", "json")
			if got := kinds(l.Slots); got != c.want || ExitStatus(err) != exitFailed || !strings.Contains(err.Error(), "see netsyctl bucket verify") {
				t.Errorf("%v: got\n%s\nwant\n%s", err, got, c.want)
			}
		})
	}
}

func tombstoneOf(t *testing.T, chunk []byte) []byte {
	t.Helper()
	h, err := datafile.DecodeHeader(chunk)
	if err == nil {
		chunk, err = datafile.EncodeTombstone(h)
	}
	if err != nil {
		t.Fatal(err)
	}
	return chunk
}

func TestLogTail(t *testing.T) {
	k := keep(t)
	for n, want := range map[string]string{
		"1": "chunk 16-17", "3": "chunk 12-12, chunk 13-15, chunk 16-17",
		"999": "tombstone 1-0, freed 2-7, chunk 8-8, chunk 9-11, chunk 12-12, chunk 13-15, chunk 16-17",
	} {
		var l bucketcmd.LogOutput
		if err := splitJSON(t, &l, "log", "-o", "json", "--dir", k.dir, "--tail", n); err != nil || kinds(l.Slots) != want || l.Next != 0 {
			t.Errorf("--tail %s: %v: %s", n, err, kinds(l.Slots))
		}
	}
	for _, bad := range [][]string{{"--tail", "0"}, {"--tail", "1000"}, {"--tail", "1", "--from", "3"}, {"--tail", "1", "--limit", "3"}} {
		if _, err := split(t, append([]string{"log", "--dir", k.dir}, bad...)...); ExitStatus(err) != exitInconclusive {
			t.Errorf("%v: %v", bad, err)
		}
	}
	if out, err := split(t, "log", "--dir", t.TempDir(), "--tail", "5"); err != nil || strings.Contains(out, "chunk") {
		t.Errorf("%v\n%s", err, out)
	}
}

// kinds summarizes the kind and revision range of each row.
func kinds(slots []bucketcmd.SlotRow) string {
	var all []string
	for _, s := range slots {
		x := fmt.Sprintf("%s %d-%d", s.Kind, s.First, s.Last)
		if s.Problem != "" {
			x += "!"
		}
		all = append(all, x)
	}
	return strings.Join(all, ", ")
}
