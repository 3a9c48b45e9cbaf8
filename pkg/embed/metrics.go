package embed

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"
)

// exporter passes a member's netsy_ metrics to the program's registry. The others (go_, process_, grpc_, etcd_) could
// clash with the program's own.
//
// The set of metrics changes while the member runs, so exporter is an unchecked collector. A registry can neither remove
// such a collector nor detect a duplicate: a closed exporter collects nothing, and a reservation detects duplicates.
type exporter struct {
	to     prometheus.Registerer
	source atomic.Pointer[prometheus.Registry]
	closed sync.Once // a second call must not remove a later member's reservation
}

// newExporter returns an exporter for the given Registerer, which may be nil.
func newExporter(to prometheus.Registerer) (*exporter, error) {
	if to == nil {
		to = prometheus.NewRegistry()
	}
	if err := to.Register(reservation{}); err != nil {
		return nil, fmt.Errorf("Config.Registerer: %w; give each member a label with prometheus.WrapRegistererWith", err)
	}
	e := &exporter{to: to}
	if err := to.Register(e); err != nil {
		e.close()
		return nil, fmt.Errorf("Config.Registerer: %w", err)
	}
	return e, nil
}

func (e *exporter) close() {
	e.source.Store(nil)
	e.closed.Do(func() { e.to.Unregister(reservation{}) })
}

func (*exporter) Describe(chan<- *prometheus.Desc) {}

func (e *exporter) Collect(out chan<- prometheus.Metric) {
	source := e.source.Load()
	if source == nil {
		return
	}
	families, _ := source.Gather() // one faulty metric must not fail the program's scrape
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), "netsy_") {
			desc := prometheus.NewDesc(f.GetName(), f.GetHelp(), nil, nil)
			for _, m := range f.Metric {
				out <- gathered{desc, m}
			}
		}
	}
}

type gathered struct {
	desc   *prometheus.Desc
	sample *dto.Metric
}

func (g gathered) Desc() *prometheus.Desc { return g.desc }

func (g gathered) Write(out *dto.Metric) error {
	proto.Merge(out, g.sample)
	return nil
}

type reservation struct{}

func (reservation) Describe(out chan<- *prometheus.Desc) {
	out <- prometheus.NewDesc("netsy", "Reserves the names of an embedded member's metrics.", nil, nil)
}

func (reservation) Collect(chan<- prometheus.Metric) {}
