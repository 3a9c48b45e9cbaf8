package soak

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/s3server"
)

// bucket is a bucket on an S3 server of its own. It counts requests itself, because a node's counters die with the node.
type bucket struct {
	*cluster.Bucket
	server   http.RoundTripper
	requests atomic.Int64
}

func startBucket(t *testing.T) *bucket {
	server := s3server.Versitygw(t)
	b := &bucket{server: server.Transport}
	server.Transport = b
	b.Bucket = cluster.BucketOn(t, server)
	return b
}

func (b *bucket) RoundTrip(r *http.Request) (*http.Response, error) {
	b.requests.Add(1)
	return b.server.RoundTrip(r)
}

// measure reads the server's files directly, so that it doesn't add to the request count.
func (b *bucket) measure(s sample, name string) {
	s[name+".requests"] = float64(b.requests.Load())
	eachFile(b.Dir, func(key string, size float64) {
		if strings.HasPrefix(key, ".") { // the server's own files
			return
		}
		s[name+".bytes"] += size
		if strings.HasPrefix(key, "chunks/") && isTombstone(filepath.Join(b.Dir, key)) {
			s[name+".tombstones"]++
			return
		}
		s[name+".objects"]++
		if folder, _, ok := strings.Cut(key, "/"); ok {
			s[name+".objects."+folder]++
		}
	})
}

func isTombstone(path string) bool {
	chunk, _ := os.ReadFile(path) // it may have been freed meanwhile
	header, err := datafile.DecodeHeader(chunk)
	return err == nil && header.Tombstone()
}
