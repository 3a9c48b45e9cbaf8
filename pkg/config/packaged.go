package config

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/netsy-io/netsy/pkg/identity"
)

// defaultsDirVariable names the directory in which the systemd units look for a cluster file and certificates. The
// units don't name the files themselves, because a file that is named must exist: otherwise a process whose files
// haven't arrived yet would start without its CA or its master key.
const defaultsDirVariable = "NETSY_DEFAULTS_DIR"

// packagedFile is where the packages install the Sample.
var packagedFile = "/etc/netsy/cluster.jsonc"

// takeDefaultFiles supplies the files in dir for the settings that name none. With a bucket these files are optional,
// so they count only once the operator has created or edited them.
func (r *resolver) takeDefaultFiles(dir string) {
	p := r.process
	optional := p.Bucket != ""
	if file := filepath.Join(dir, "cluster.jsonc"); p.ConfigFile == "" {
		p.UneditedFile = optional && isSample(file)
		if !optional || (exists(file) && !p.UneditedFile) {
			p.ConfigFile = file
		}
	}
	if r.program&overTLS == 0 {
		return
	}
	name := "node"
	if r.program == ElectorProgram {
		name = "elector"
	}
	dir = filepath.Join(dir, "tls")
	ca, cert, key := filepath.Join(dir, "ca.crt"), filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
	if !optional || p.TLS != (identity.Files{}) || slices.ContainsFunc([]string{ca, cert, key}, exists) {
		p.TLS = identity.Files{CA: cmp.Or(p.TLS.CA, ca), Cert: cmp.Or(p.TLS.Cert, cert), Key: cmp.Or(p.TLS.Key, key)}
	}
}

// exists is also true if the process may not look, so that a CA is never dropped for lack of permission.
func exists(file string) bool {
	_, err := os.Lstat(file)
	return !errors.Is(err, fs.ErrNotExist)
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
