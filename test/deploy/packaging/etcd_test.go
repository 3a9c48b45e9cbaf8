//go:build linux

package packaging

import (
	"archive/tar"
	"bytes"
	"path"
	"strings"
	"testing"
)

// TestEtcdLink: the packages have netsy-node under the name etcd, but not where the distribution's etcd is.
func TestEtcdLink(t *testing.T) {
	var found []string
	files := tar.NewReader(bytes.NewReader(packages(t)["deb"].data))
	for h, err := files.Next(); err == nil; h, err = files.Next() {
		if name := path.Join("/", h.Name); path.Base(name) == "etcd" {
			found = append(found, name+" -> "+path.Join(path.Dir(name), h.Linkname))
		}
	}
	if got, want := strings.Join(found, ", "), "/usr/lib/netsy/etcd -> /usr/bin/netsy-node"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
