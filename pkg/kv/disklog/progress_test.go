package disklog

import (
	"bytes"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kv/internal/kvbase"
	"github.com/netsy-io/netsy/pkg/record"
)

// A slow start logs its progress. A quick or finished one logs nothing.
func TestProgressOfReadingKeys(t *testing.T) {
	for perRecord, want := range map[time.Duration][]string{
		time.Second:     nil,
		4 * time.Second: {"keys_reading revision=2 up_to=4", "keys_reading revision=3 up_to=4", "keys_reading revision=4 up_to=4"},
	} {
		testutil.Bubble(t, func(t *testing.T) {
			b := begin(t)
			for _, key := range []string{"a", "b", "c"} {
				b.put(t, key, "v")
			}
			var log bytes.Buffer
			b.db.logger = hclog.New(&hclog.LoggerOptions{Output: &log})
			err := b.KeyReader().Replay(ctx, 0, 4, slowReplayer(perRecord))
			time.Sleep(time.Minute)
			if got := regexp.MustCompile("keys_reading.*").FindAllString(log.String(), -1); err != nil || !slices.Equal(got, want) {
				t.Errorf("%v a record: said %q, want %q: %v", perRecord, got, want, err)
			}
		})
	}
}

// slowReplayer takes its duration for each record.
type slowReplayer time.Duration

func (slowReplayer) Restart(record.Revision) {}

func (r slowReplayer) Apply(*kvbase.Entry, func() (*record.Record, error)) error {
	time.Sleep(time.Duration(r))
	return nil
}
