package expiry_test

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/usage"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func TestRuleIsLoggedOnceAndExportedUntilItIsRemoved(t *testing.T) {
	var log strings.Builder
	reg := prometheus.NewRegistry()
	m := expiry.NewMonitor(hclog.New(&hclog.LoggerOptions{Output: &log}), reg)
	ruled := buckettest.Rule(buckettest.Long(t).Store, buckettest.Rules{Expires: "chunks/"})
	st := m.Wrap(ruled, usage.First)
	exported := func() (sums [2]int64) {
		families, _ := reg.Gather()
		for i, f := range families {
			for _, series := range f.Metric {
				sums[i] += int64(series.Gauge.GetValue())
			}
		}
		return sums
	}
	err := objectstore.ListAll(t.Context(), st, "", "", func(o objectstore.Info) error {
		_, _, err := objectstore.ReadAll(t.Context(), st, o.Key, o.Size)
		return err
	})
	want := [2]int64{1, buckettest.Deadline.Unix()}
	if got := exported(); err != nil || got != want || strings.Count(log.String(), "hazard_found") != 1 {
		t.Errorf("got %v (%v) and the log %q, want %v and one warning", got, err, &log, want)
	}
	ruled.Lift()
	if left := m.Check(t.Context()); len(left) > 0 || exported() != [2]int64{} {
		t.Errorf("without the rule: got %v and %v, want nothing", left, exported())
	}
}

func TestOnlyTheRootCauseOfARenewalIsReported(t *testing.T) {
	m := expiry.NewMonitor(hclog.NewNullLogger(), nil)
	m.Wrap(buckettest.Rule(nil, buckettest.Rules{Renewal: fmt.Errorf("parsing half a key: %w", io.EOF)}), usage.Second)
	if got := m.Check(t.Context()); len(got) != 1 || got[0].Cause != "EOF" {
		t.Errorf("got %v, want one hazard with the cause EOF", got)
	}
}
