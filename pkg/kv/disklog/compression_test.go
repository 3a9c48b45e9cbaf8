package disklog

import (
	"database/sql"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog/internal/schema"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
)

// putCompressible writes keys whose values are two thirds zeros, and returns their size.
func (b *begun) putCompressible(t *testing.T, keys int) (bytes int64) {
	t.Helper()
	random := rand.New(rand.NewPCG(1, uint64(b.Tail().Revision)))
	for i := range keys {
		third := 500 + random.IntN(15_000)
		b.put(t, string(benchKey(i)), string(append(randomBytes(random, third), make([]byte, 2*third)...)))
		bytes += int64(3 * third)
	}
	return bytes
}

// The size in use, and so the quota, counts compressed values: as estimated, as measured, and after a compaction.
func TestSizesCountCompressedValues(t *testing.T) {
	b := begin(t)
	live := b.putCompressible(t, 200)
	check := func(when string) {
		t.Helper()
		if used := b.HistorySize(); used < live/3 || used > live*2/5 {
			t.Errorf("%s: %d bytes are in use, want a little over a third of %d", when, used, live)
		}
	}
	check("estimated")
	sizeNow(t, b.Log)
	check("measured")
	if got, err := b.RecordBytes(ctx, 1, kvbase.MaxRevision); err != nil || int64(got) < live || int64(got) > live+20_000 {
		t.Errorf("RecordBytes: %d, %v; want the keys and %d bytes of values", got, err, live)
	}

	live = b.putCompressible(t, 200)
	want := contents(t, b.Log)
	(&pods{Log: withoutPurger(b.Log)}).beginCompaction(t)
	for more := true; more; { // only the purge, because a sweep would correct its count
		var err error
		more, err = b.purger.purgeStep(ctx)
		testutil.Must(t, err)
	}
	b.deadBytes(t)
	check("compacted")
	b.Shrink()
	runPurger(t, b.Log)
	b.deadBytes(t)
	check("swept")
	for key, value := range contents(t, b.Log) {
		testutil.Equal(t, "the swept value", value, want[key])
		live -= int64(len(value))
	}
	testutil.Equal(t, "bytes not read back", live, 0)
}

// A file of schema 3 opens without a rewrite. Earlier versions then refuse it.
func TestCompressionAcrossVersions(t *testing.T) {
	b := begin(t)
	b.putKeys(t, 0, 10, 100)
	testutil.Must(t, b.Close())
	onFile(t, b.db.dir, func(c *sql.Conn) error {
		_, err := c.ExecContext(ctx, "PRAGMA user_version = 3")
		return err
	})
	b.Log = openDir(t, b.db.dir)
	b.term(t, 2)
	b.putCompressible(t, 20)
	want := allRecords(t, b.Log)
	testutil.Must(t, b.Close())
	testutil.Equal(t, "schema", schemaOf(t, b.db.dir), schema.Version)
	if !reflect.DeepEqual(allRecords(t, openDir(t, b.db.dir)), want) {
		t.Error("the records differ after a restart")
	}
}
