package identity

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics holds the metrics for certificate reloads, expiry and refused connections.
type Metrics struct {
	reloads  *prometheus.CounterVec
	broken   prometheus.Gauge
	notAfter prometheus.Gauge
	caEnds   prometheus.Gauge
	refusals *prometheus.CounterVec

	listenerNotAfter, listenerBroken *prometheus.GaugeVec
}

// NewMetrics creates the metrics, and registers them if reg isn't nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	f := promauto.With(reg)
	return &Metrics{
		reloads: f.NewCounterVec(prometheus.CounterOpts{
			Name: "netsy_tls_loads_total",
			Help: "Reloads of changed TLS files, by result: ok, error.",
		}, []string{"result"}),
		broken: f.NewGauge(prometheus.GaugeOpts{
			Name: "netsy_tls_files_unusable",
			Help: "1 while the TLS files on disk can't be used and the last good ones are still in use.",
		}),
		notAfter: f.NewGauge(prometheus.GaugeOpts{
			Name: "netsy_tls_certificate_not_after_timestamp_seconds",
			Help: "When the certificate in use expires.",
		}),
		caEnds: f.NewGauge(prometheus.GaugeOpts{
			Name: "netsy_tls_ca_not_after_timestamp_seconds",
			Help: "When the last certificate of the CA file expires.",
		}),
		refusals: f.NewCounterVec(prometheus.CounterOpts{
			Name: "netsy_identity_refusals_total",
			Help: "Connections and calls refused because of the peer's identity, by reason.",
		}, []string{"side", "reason"}),
		listenerNotAfter: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "netsy_tls_listener_certificate_not_after_timestamp_seconds",
			Help: "When the certificate of the client listeners expires.",
		}, []string{"file"}),
		listenerBroken: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "netsy_tls_listener_file_unusable",
			Help: "1 while a TLS file of the client listeners can't be used and its last good content is still in use.",
		}, []string{"file"}),
	}
}

func (m *Metrics) loaded(x *material) {
	m.reloads.WithLabelValues("ok").Inc()
	m.broken.Set(0)
	m.notAfter.Set(float64(x.pair.Leaf.NotAfter.Unix()))
	m.caEnds.Set(float64(x.trustEnds.Unix()))
}

func (m *Metrics) rejected() {
	m.reloads.WithLabelValues("error").Inc()
	m.broken.Set(1)
}

func (m *Metrics) recovered() { m.broken.Set(0) }
