package config

import (
	"os"

	"github.com/netsy-io/netsy/pkg/identity"
)

// With --bucket, every other setting has a default that fits the machine.

// defaultListener is where etcdctl connects without any flag. It serves only root and the node's own account.
const defaultListener = "http://127.0.0.1:2379"

// TrustsBucket reports whether the process establishes trust through the bucket, instead of with a CA-signed
// certificate.
func (p *Process) TrustsBucket() bool { return p.Bucket != "" && p.TLS == identity.Files{} }

// takeBucketDefaults fills in the settings that --bucket makes optional.
func (r *resolver) takeBucketDefaults() {
	p := r.process
	for _, flag := range []string{"tls-ca", "tls-cert", "tls-key"} {
		if s := settingOf(flag); !p.TrustsBucket() && *s.at(p) == "" {
			r.add(flag, "is required with the other NETSY_TLS_ settings: %s, or leave out all three", s.advice)
		}
	}
	r.hostname = p.reachableHost
	if p.NodeID == "" && r.program&overTLS != 0 {
		name, err := os.Hostname()
		if err != nil || name == "" {
			r.add("node-id", "must be given, because this machine's host name can't be found: %v", err)
		}
		p.NodeID, p.NodeIDFromHost = identity.NameFrom(name), p.TrustsBucket() // with a CA, checkIdentity takes the id from the certificate
	}
	if r.program != NodeProgram {
		return
	}
	p.WithElector, p.WithCompactor = true, true
	if !r.given["data-dir"] {
		r.chooseDataDir(inspectDir(p.DataDir), inspectDir(userDataDir()))
	}
	// An operator with a CA expects every client to need a certificate, and only the client port can wake a node.
	if !r.given[ListenClientFlag] && p.TrustsBucket() && p.Sleep() == 0 {
		p.Listeners.ClientURLs, p.Listeners.IsDefault = defaultListener, true
	}
}
