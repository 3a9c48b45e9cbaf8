//go:build linux

package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	firstVersion = "1.0.0"
	nextVersion  = "1.1.0"
	nextLine     = "# A line that version " + nextVersion + " brings."
)

// buildDeb makes the deb as a release does.
func buildDeb(t *testing.T, version string) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "../../..", "env", "VERSION="+version, "FORMATS=deb", "deploy/packages/build.sh", dir)
	found, err := filepath.Glob(filepath.Join(dir, "*.deb"))
	if err != nil || len(found) != 1 {
		t.Fatalf("want one deb, got %v (%v)", found, err)
	}
	return found[0]
}

// nextDeb builds the next version's deb, with a changed unit and changed settings files.
func nextDeb(t *testing.T) string {
	t.Helper()
	deb, dir := buildDeb(t, nextVersion), t.TempDir()
	tree := filepath.Join(dir, "next")
	run(t, "", "dpkg-deb", "--raw-extract", deb, tree)
	edit(t, tree+"/usr/lib/systemd/system/netsy-node.service", "Description=Netsy data node", "Description=Netsy data node, next")
	for _, f := range []string{"node.env", "compactor.env"} {
		edit(t, tree+"/etc/netsy/"+f, "#NETSY_LOG_FORMAT", nextLine+"\n#NETSY_LOG_FORMAT")
	}
	check(t, os.Remove(tree+"/DEBIAN/md5sums"))
	name := filepath.Join(dir, "netsy_"+nextVersion+"-1_next.deb")
	run(t, "", "dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, name)
	return name
}

// edit replaces text in a file, and fails if the text is missing.
func edit(t *testing.T, name, from, to string) {
	t.Helper()
	b, err := os.ReadFile(name)
	check(t, err)
	if !strings.Contains(string(b), from) {
		t.Fatalf("%s has no %q", name, from)
	}
	st, err := os.Stat(name)
	check(t, err)
	check(t, os.WriteFile(name, []byte(strings.Replace(string(b), from, to, 1)), st.Mode()))
}
