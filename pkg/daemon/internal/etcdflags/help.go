package etcdflags

import (
	"fmt"
	"io"
	"runtime"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/version"
	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

// WriteVersion writes the output of --version. Scripts parse the first line, so it shows the etcd version that the node
// reports.
func WriteVersion(w io.Writer) {
	v := version.Get()
	fmt.Fprintf(w, "etcd Version: %s\nGit SHA: %s\nGo Version: %s\nGo OS/Arch: %s/%s\nNetsy Version: %s\n",
		etcdapi.EtcdVersion, v.Commit, runtime.Version(), runtime.GOOS, runtime.GOARCH, v.Version)
}

const usage = `This is Netsy in etcd's place. It takes the flags, the ETCD_ variables and the --config-file of etcd 3.4 to 3.7.

Usage:

  NETSY_BUCKET=s3://name/prefix etcd [flags]
  etcd --version

NETSY_BUCKET names the bucket that holds the data: s3://, gs://, azblob:// or a directory. All members of a cluster
share it. The default is a directory below --data-dir, which allows only one member. Netsy's other settings are NETSY_
variables too (see netsy-node --help).

An empty flag is refused, unless Netsy doesn't use its value. So is an empty variable that names a bucket, a key, a file
or a directory, and a --config-file without settings. An empty field in that file counts as not given.

Exit status 0 after SIGTERM or the member's removal, 75 if the disk must be kept, 78 if a setting is wrong,
1 after any other failure.
`

// headings holds the heading for each treatment in --help.
var headings = [...]string{mapped: "Mapped", ignored: "Ignored", refused: "Refused"}

// WriteHelp writes the output of --help.
func WriteHelp(w io.Writer) {
	fmt.Fprint(w, usage)
	for i := range table {
		r := &table[i]
		if i == 0 || r.treatment != table[i-1].treatment {
			fmt.Fprintf(w, "\n%s:\n", headings[r.treatment])
		}
		fmt.Fprintln(w)
		for _, s := range r.settings() {
			fmt.Fprintf(w, "  --%s\n", s.name)
		}
		fmt.Fprintf(w, "      %s\n", strings.ReplaceAll(r.note, ". ", ".\n      "))
	}
}
