package etcdflags

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
)

// Names in the data directory.
const (
	OwnBucket    = "bucket" // serves as the bucket if none is named
	MemberDir    = "member" // etcd keeps its files there
	proxyFile    = "proxy"
	peerURLsFile = "peer-urls"
)

// bitnamiVolume is where users of Bitnami's image mount their volume. That image's script names the data directory in it.
var bitnamiVolume = "/bitnami/etcd"

func defaultDataDir(name string) string {
	own := name + ".etcd"
	_, noOwn := os.Stat(own)
	if _, err := os.Stat(bitnamiVolume); err == nil && noOwn != nil {
		return filepath.Join(bitnamiVolume, "data")
	}
	return own
}

// recall takes from the data directory what etcd reads only at a member's first start: who it is, and its peer URLs.
func (t *translator) recall(dir string) {
	if peeked, err := mvcc.Peek(context.Background(), dir); err == nil && peeked.NodeID != "" { // the node reports an error
		t.byDefault("node-id", peeked.NodeID)
	}
	const flag = "initial-advertise-peer-urls"
	t.givenPeerURLs = t.given[flag].text
	path := filepath.Join(dir, peerURLsFile)
	if saved, err := os.ReadFile(path); err == nil && t.givenPeerURLs == "" {
		t.given[flag] = value{string(saved), path}
	}
}

const proxyText = `This data directory is Netsy's. etcd would begin an empty cluster here, but refuses a directory that has both
"member" and "proxy". To go back to etcd, see netsyctl export etcd --help.
`

// MarkDataDir saves the peer URLs for later starts, and makes etcd's own program refuse the data directory.
//
// A file named member would stop etcd too, but RKE2 fails unless it can look for member/wal. And the release 0.3.0
// refuses a directory with member/wal or member/snap.
func (c *Config) MarkDataDir() error {
	dir := c.Process.DataDir
	if err := fsutil.MkdirAll(filepath.Join(dir, MemberDir), 0o700); err != nil {
		return err
	}
	for name, text := range map[string]string{proxyFile: proxyText, peerURLsFile: c.givenPeerURLs} {
		path := filepath.Join(dir, name)
		old, err := os.ReadFile(path)
		if text != "" && string(old) != text && (err == nil || errors.Is(err, fs.ErrNotExist)) {
			if err := fsutil.Replace(path, strings.NewReader(text), 0o600); err != nil {
				return err
			}
		}
	}
	return nil
}
