package config

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/netsy-io/netsy/pkg/identity"
)

// With --bucket, every other setting has a default that fits the machine.

// defaultListener is where etcdctl connects without any flag.
const defaultListener = "http://127.0.0.1:2379"

// unitFiles lists the paths of the cluster file and certificates in the systemd units. The units always pass these
// paths, even if the files don't exist or were never edited.
var unitFiles = []string{
	"/etc/netsy/cluster.jsonc", "/etc/netsy/tls/ca.crt",
	"/etc/netsy/tls/node.crt", "/etc/netsy/tls/node.key", "/etc/netsy/tls/elector.crt", "/etc/netsy/tls/elector.key",
}

// TrustsBucket reports whether the process establishes trust through the bucket, instead of with a CA-signed
// certificate.
func (p *Process) TrustsBucket() bool { return p.Bucket != "" && p.TLS == identity.Files{} }

// takeBucketDefaults fills in the settings that --bucket makes optional.
func (r *resolver) takeBucketDefaults() {
	p := r.process
	p.UneditedFile = slices.Contains(unitFiles, p.ConfigFile) && isSample(p.ConfigFile)
	if p.UneditedFile || onlyUnitDefaults(p.ConfigFile) {
		p.ConfigFile = ""
	}
	if onlyUnitDefaults(p.TLS.CA, p.TLS.Cert, p.TLS.Key) {
		p.TLS = identity.Files{}
	}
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
	if !r.given[ListenClientFlag] && p.Sleep() == 0 { // only the client port can wake a node
		p.Listeners.ClientURLs = defaultListener
	}
}

// onlyUnitDefaults reports whether all the given paths are defaults of the systemd units (see unitFiles), and none of
// the files exists.
func onlyUnitDefaults(files ...string) bool {
	return !slices.ContainsFunc(files, func(file string) bool {
		_, err := os.Lstat(file)
		return !slices.Contains(unitFiles, file) || !errors.Is(err, fs.ErrNotExist)
	})
}

// isSample reports whether a cluster file is the one that the packages install, with no setting changed.
func isSample(file string) bool {
	c, err := Load(file)
	sample, _ := Parse("sample", []byte(Sample())) // TestSample ensures that the sample is valid
	return err == nil && *c == *sample
}

// takeEditsOfSample reports whether a cluster file still has the sample's storage section. If so, only the operator's
// edits are intentional, so it copies the file's settings into c except for the sample's bucket, cluster id and
// profile.
func (c *Cluster) takeEditsOfSample(file string) bool {
	edited, err := Load(file)
	sample, _ := Parse("sample", []byte(Sample()))
	if err != nil || edited.Storage != sample.Storage {
		return false
	}
	edited.Storage = c.Storage
	if edited.ClusterID == sample.ClusterID {
		edited.ClusterID = c.ClusterID
	}
	if edited.EtcdAPI == sample.EtcdAPI {
		edited.EtcdAPI = c.EtcdAPI
	}
	*c = *edited
	return true
}
