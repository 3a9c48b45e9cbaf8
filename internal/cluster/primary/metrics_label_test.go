package primary

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/netsy-io/netsy/internal/kv/auth"
	"github.com/netsy-io/netsy/internal/kv/quota"
)

func TestRoleLabelsArePrintable(t *testing.T) {
	var m tenantMetrics
	q := auth.Quota{Bytes: 1}
	m.now.Store(&[]quota.TenantUse{{Role: "a\x1b", Quota: q}, {Role: `a\x1b`, Quota: q}, {Role: "büro", Quota: q}})
	reg := prometheus.NewRegistry()
	reg.MustRegister(&m)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, series := range families[0].Metric {
		got = append(got, series.Label[0].GetValue())
	}
	if want := []string{`a\\x1b`, `a\x1b`, "büro"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
