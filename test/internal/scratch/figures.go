package scratch

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
)

// Tests pass their figures to the command as attributes, whose keys begin with one of these, and whose values are numbers.
const (
	Requests = "requests:" // followed by the operation; the command adds them up
	Bytes    = "bytes:"    // followed by get or put; likewise
	Millis   = "ms:"       // followed by what was timed
)

// A step's attribute has the key Steps and its name. Its value is StepPassed, or anything else for a failure.
const (
	Steps      = "step:"
	StepPassed = "passed"
)

// Step runs a part of the test that gets its own line in the report. If that part fails, the test ends. A subtest would not
// do, because the test's cluster reports its failures to the test itself.
func Step(t testing.TB, name string, run func()) {
	defer func() {
		if t.Failed() {
			t.Attr(Steps+name, "failed")
			t.FailNow()
		}
		t.Attr(Steps+name, StepPassed)
	}()
	run()
}

// Timed reports a duration. The name must contain no space.
func Timed(t testing.TB, name string, d time.Duration) {
	t.Attr(Millis+name, strconv.FormatFloat(d.Seconds()*1000, 'f', 1, 64))
}

// Counted returns st, and reports its requests when the test ends.
func Counted(t testing.TB, st objectstore.Store) objectstore.Store {
	registry := prometheus.NewRegistry()
	t.Cleanup(func() {
		families, err := registry.Gather()
		if err != nil {
			t.Error(err)
		}
		for _, f := range families {
			reportUse(t, f)
		}
	})
	return instrumented.Wrap(st, instrumented.NewMetrics(registry))
}

// CountProcess reports the requests on a process's page /metrics.
func CountProcess(t testing.TB, page string) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(page))
	if err != nil {
		t.Error(err)
	}
	for _, f := range families {
		reportUse(t, f)
	}
}

func reportUse(t testing.TB, f *dto.MetricFamily) {
	kind := map[string]string{"netsy_objectstore_operations_total": Requests, "netsy_objectstore_bytes_total": Bytes}[f.GetName()]
	if kind == "" {
		return
	}
	for _, m := range f.GetMetric() {
		for _, label := range m.GetLabel() {
			if label.GetName() == "op" {
				t.Attr(kind+label.GetValue(), strconv.FormatFloat(m.GetCounter().GetValue(), 'f', 0, 64))
			}
		}
	}
}
