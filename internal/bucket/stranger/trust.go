package stranger

import (
	"fmt"

	"github.com/netsy-io/netsy/internal/bucket/registry"
)

// TrustOf returns the kind of trust that a dialer uses. One that doesn't say has a CA.
func TrustOf(dialer any) registry.Trust {
	if d, ok := dialer.(interface{ Trust() registry.Trust }); ok {
		return d.Trust()
	}
	return registry.TrustCA
}

// TrustError says that a process is set up for another kind of trust than its cluster uses.
type TrustError struct{ Cluster registry.Trust }

func (e *TrustError) Error() string {
	switch e.Cluster {
	case registry.TrustCA:
		return "the cluster in this bucket has a CA, and this process has no certificate: set NETSY_TLS_CA, NETSY_TLS_CERT and NETSY_TLS_KEY; " +
			"or, to do without the CA, stop the cluster and run netsyctl cluster trust bucket"
	case registry.TrustBucket:
		return "the cluster in this bucket has no CA, and this process has a certificate from one: start it with --bucket and without NETSY_TLS_*; " +
			"or, to change to a CA, stop the cluster and run netsyctl cluster trust ca"
	}
	return fmt.Sprintf("the cluster in this bucket uses trust of the kind %q, which this version doesn't know: upgrade it", e.Cluster)
}

// CheckTrust returns a *TrustError unless a process uses the kind of trust that cluster.json names. It holds also while
// no member lives, so that a forgotten setting can't change how a cluster is protected.
func CheckTrust(cluster, process registry.Trust) error {
	if cluster != process {
		return &TrustError{Cluster: cluster}
	}
	return nil
}
