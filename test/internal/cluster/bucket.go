//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/file"
	"github.com/netsy-io/netsy/pkg/objectstore/s3"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/s3server"
)

// Bucket is a directory, or a bucket of a real S3 server. It lasts until the test ends.
type Bucket struct {
	Dir    string           // where the objects are files; empty for servers that store them otherwise
	Server *s3server.Server // nil for a directory

	t       testing.TB
	store   objectstore.Store // direct access to the server, without faults
	proxy   *bucketProxy      // for clients other than the members, which have their own proxies
	proxies []*bucketProxy    // all that SetFault affects

	// versitygw 1.8.0 checks and deletes in two steps, so that a conditional delete and a conditional write of the
	// same version can both succeed. The proxies therefore let no other write overlap a conditional delete.
	writes sync.RWMutex
}

// Directory returns a new bucket that is a directory.
func Directory(t testing.TB) *Bucket {
	t.Helper()
	return directoryAt(t, filepath.Join(proc.Dir(t), "objects"))
}

func directoryAt(t testing.TB, dir string) *Bucket {
	t.Helper()
	must(t, os.Mkdir(dir, 0o755))
	return &Bucket{t: t, Dir: dir}
}

// S3 returns the bucket of a new S3 server. Unlike a directory, it can be made to fail.
func S3(t testing.TB) *Bucket {
	t.Helper()
	return BucketOn(t, s3server.Start(t))
}

// BucketOn returns the bucket of a server that the test has started.
func BucketOn(t testing.TB, server *s3server.Server) *Bucket {
	t.Helper()
	b := &Bucket{t: t, Dir: server.Dir, Server: server}
	var err error
	b.store, err = s3.Open(t.Context(), s3server.Config(newBucketProxy(b, false).url))
	must(t, err)
	b.proxy = b.newProxy(false)
	return b
}

// newProxy returns a new fault-injecting proxy for the server, or nil for a directory.
func (b *Bucket) newProxy(inCloud bool) *bucketProxy {
	if b.Server == nil {
		return nil
	}
	p := newBucketProxy(b, inCloud)
	b.proxies = append(b.proxies, p)
	return p
}

// Storage returns the "storage" section of a cluster file for this bucket.
func (b *Bucket) Storage() map[string]any {
	if b.Server == nil {
		return map[string]any{"provider": "file", "bucket_name": b.Dir}
	}
	return map[string]any{
		"provider": "s3", "bucket_name": s3server.Bucket, "endpoint": b.proxy.url, "region": s3server.Region, "path_style": true,
	}
}

// URL returns the bucket as --bucket takes it.
func (b *Bucket) URL() string { return b.urlVia(b.proxy) }

func (b *Bucket) urlVia(p *bucketProxy) string {
	if b.Server == nil {
		return b.Dir
	}
	query := url.Values{"endpoint": {p.url}, "region": {s3server.Region}, "path_style": {"true"}}
	return "s3://" + s3server.Bucket + "?" + query.Encode()
}

// Open returns the bucket for the test's own requests, which no fault affects.
func (b *Bucket) Open() objectstore.Store {
	b.t.Helper()
	if b.Server != nil {
		return b.store
	}
	store, err := file.Open(context.Background(), file.Config{Dir: b.Dir}) // cleanups call it, too
	must(b.t, err)
	return store
}

// ReadJSON decodes an object. If there is none, the error is [objectstore.ErrNotFound]. Any goroutine may call it.
func (b *Bucket) ReadJSON(key string, into any) (err error) {
	var text []byte
	if b.Server != nil {
		text, _, err = objectstore.ReadAll(b.t.Context(), b.store, key, 1<<20)
	} else if text, err = os.ReadFile(filepath.Join(b.Dir, key)); errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s: %w", key, objectstore.ErrNotFound)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// SetFault makes the bucket fail for all present members and netsyctl, until it is set to [NoFault].
func (b *Bucket) SetFault(f Fault) {
	b.t.Helper()
	b.needServer()
	for _, p := range b.proxies {
		p.set(f)
	}
}

func (b *Bucket) needServer() {
	b.t.Helper()
	if b.Server == nil {
		b.t.Fatal("a directory can't be made to fail: use an S3 server")
	}
}

// becomesUnlocked reports whether the lock of a directory is free within a second. A running process holds it only
// for one sync.
func (b *Bucket) becomesUnlocked() bool {
	if b.Server != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Second)
	defer cancel()
	return nil == proc.Poll(ctx, func(context.Context) error {
		lock, err := os.Open(filepath.Join(b.Dir, "~lock"))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		defer lock.Close()
		return syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	})
}
