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
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/file"
	"github.com/netsy-io/netsy/pkg/objectstore/s3"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/s3server"
	"github.com/netsy-io/netsy/test/internal/scratch"
)

// Bucket is a directory, a bucket of a real S3 server, or [Given]. It lasts until the test ends.
type Bucket struct {
	Dir    string           // where the objects are files; empty for servers that store them otherwise
	Server *s3server.Server // nil unless the test has started one

	t       testing.TB
	store   objectstore.Store // direct access to the server, without faults
	given   *scratch.Prefix   // nil unless the bucket is a user's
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

// Given returns a prefix of a user's bucket. Processes reach it directly, with the credentials of the test's environment.
// It can't be made to fail, and a cluster on it can't be [WithCA].
func Given(t testing.TB, prefix scratch.Prefix) *Bucket {
	t.Helper()
	store, err := prefix.Open(context.Background()) // cleanups use it, too
	must(t, err)
	return &Bucket{t: t, given: &prefix, store: scratch.Patient(scratch.Counted(t, store))}
}

// env returns the variables with which processes reach the bucket. Without a user's bucket, every process gets the
// credentials of the S3 servers, because a second bucket may be on one.
func (b *Bucket) env() map[string]string {
	if b.given == nil {
		return s3server.Env()
	}
	env := map[string]string{}
	for _, e := range os.Environ() {
		name, value, _ := strings.Cut(e, "=")
		// These could point a process at the user's real cluster, or at its keys.
		ofAnotherCluster := strings.HasPrefix(name, "NETSY_") || strings.HasPrefix(name, "ETCD")
		if !ofAnotherCluster {
			env[name] = value
		}
	}
	return env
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
	if b.given != nil {
		return b.given.URL
	}
	if b.Server == nil {
		return b.Dir
	}
	query := url.Values{"endpoint": {p.url}, "region": {s3server.Region}, "path_style": {"true"}}
	return "s3://" + s3server.Bucket + "?" + query.Encode()
}

// Open returns the bucket for the test's own requests, which no fault affects.
func (b *Bucket) Open() objectstore.Store {
	b.t.Helper()
	if b.store != nil {
		return b.store
	}
	store, err := file.Open(context.Background(), file.Config{Dir: b.Dir}) // cleanups call it, too
	must(b.t, err)
	return store
}

// ReadJSON decodes an object. If there is none, the error is [objectstore.ErrNotFound]. Any goroutine may call it.
func (b *Bucket) ReadJSON(key string, into any) (err error) {
	var text []byte
	if b.store != nil {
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

func (b *Bucket) isDirectory() bool { return b.store == nil }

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
