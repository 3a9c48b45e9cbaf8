package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/node/primary"
)

// peerMetrics describe the connections of the Primary. Replicas don't talk to each other.
type peerMetrics struct {
	roundTrip *prometheus.HistogramVec
	failures  *prometheus.CounterVec
}

func newPeerMetrics(reg prometheus.Registerer) peerMetrics {
	f := promauto.With(reg)
	return peerMetrics{
		roundTrip: f.NewHistogramVec(prometheus.HistogramOpts{
			Name: "etcd_network_peer_round_trip_time_seconds", Help: "Round-trip time of pings to a member; only on the Primary.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16),
		}, []string{"To"}),
		failures: f.NewCounterVec(prometheus.CounterOpts{
			Name: "etcd_network_peer_sent_failures_total", Help: "Pings that did not reach a member; only on the Primary.",
		}, []string{"To"}),
	}
}

// pingTimeout limits the wait for a ping's answers. It exceeds the largest bucket of the round-trip histogram.
const pingTimeout = 4 * time.Second

// pingMembers measures the connection to every other member at every second heartbeat, until ctx ends.
func (n *Node) pingMembers(ctx context.Context, term *primary.Term) {
	m := n.meters.peers
	defer m.roundTrip.Reset()
	defer m.failures.Reset()
	var before map[string]string
	for wait.ForTick(ctx, 2*n.o.Settings().HeartbeatInterval) == nil {
		others := map[string]string{} // node ids by label
		for _, member := range n.ClusterState().Members {
			if member.NodeId != n.o.NodeID {
				others[memberLabel(member.MemberId)] = member.NodeId
			}
		}
		for label := range before {
			if others[label] == "" { // the member was removed from the cluster
				m.roundTrip.DeleteLabelValues(label)
				m.failures.DeleteLabelValues(label)
			}
		}
		before = others
		if len(others) == 0 {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, pingTimeout)
		trips := term.Feed().Ping(bounded)
		cancel()
		for label, id := range others {
			roundTrip, failures := m.roundTrip.WithLabelValues(label), m.failures.WithLabelValues(label)
			if trip, answered := trips[id]; answered {
				roundTrip.Observe(trip.Seconds())
			} else {
				failures.Inc()
			}
		}
	}
}
