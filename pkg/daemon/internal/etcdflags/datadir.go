package etcdflags

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
)

// Names in the data directory.
const (
	OwnBucket    = "bucket" // serves as the bucket if none is configured
	MemberDir    = "member" // the subdirectory in which etcd keeps its files
	proxyFile    = "proxy"
	peerURLsFile = "peer-urls"
)

// bitnamiVolume is the volume mount point of Bitnami's image, whose start script puts the data directory below it.
var bitnamiVolume = "/bitnami/etcd"

func defaultDataDir(name string) string {
	own := name + ".etcd"
	_, noOwn := os.Stat(own)
	if _, err := os.Stat(bitnamiVolume); err == nil && noOwn != nil {
		return filepath.Join(bitnamiVolume, "data")
	}
	return own
}

// loadSavedSettings restores from the data directory the settings that etcd reads only on a member's first start: its
// identity and its peer URLs.
func (t *translator) loadSavedSettings(dir string) {
	if peeked, err := disklog.Peek(context.Background(), dir); err == nil && peeked.NodeID != "" { // the node reports any error later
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

// MarkDataDir saves the peer URLs for later starts, and makes the real etcd refuse the data directory.
//
// A regular file named member would also stop etcd, but RKE2 fails unless it can check for member/wal. Creating
// member/wal or member/snap is no option either, because release 0.3.0 refuses such a directory.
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
