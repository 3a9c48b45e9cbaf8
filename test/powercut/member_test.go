//go:build linux

package powercut

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/embed"
)

// playMember runs "netsy-node --bucket" with encryption, from its first start to its stop. The data directory and the
// bucket share the disk.
func playMember(t *testing.T, r *run) {
	keys := map[string]string{}
	r.reached(fmt.Sprint(keys))
	must(t, withMember(t, r.Dir, func(ctx context.Context, c *clientv3.Client) error {
		for i := range 20 {
			key, value := fmt.Sprint("key-", i%3), noise(i, 3000)
			put, err := c.Put(ctx, key, string(value))
			if err != nil {
				return err
			}
			keys[key] = fmt.Sprint(digest(value), " at ", put.Header.Revision)
			r.reached(fmt.Sprint(keys))
			if i == 10 {
				if _, err := c.Compact(ctx, put.Header.Revision); err != nil {
					return err
				}
			}
		}
		return nil
	}))
}

func lookAtMember(t *testing.T, dir string, report func(string)) error {
	return withMember(t, dir, func(ctx context.Context, c *clientv3.Client) error {
		got, err := c.Get(ctx, "key-", clientv3.WithPrefix())
		if err != nil {
			return err
		}
		keys := map[string]string{}
		for _, kv := range got.Kvs {
			keys[string(kv.Key)] = fmt.Sprint(digest(kv.Value), " at ", kv.ModRevision)
		}
		report(fmt.Sprint(keys))
		if aside, _ := filepath.Glob(filepath.Join(dir, "data/netsy.db.aside*")); len(aside) > 0 {
			return fmt.Errorf("the node took the power cut for damage: %v", aside)
		}
		_, err = c.Put(ctx, "another", "write")
		return err
	})
}

func withMember(t *testing.T, dir string, use func(context.Context, *clientv3.Client) error) (err error) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	key := filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(key, fmt.Appendf(nil, "%x", noise(0, 32)), 0o600))
	var log strings.Builder
	defer func() {
		if err != nil {
			t.Log(log.String())
		}
	}()
	m, err := embed.Start(ctx, embed.Config{Bucket: filepath.Join(dir, "bucket"), DataDir: filepath.Join(dir, "data"), Name: "node",
		Flags: map[string]string{"encryption-key": key}, Log: &log})
	if err != nil {
		return err
	}
	c, err := clientv3.New(m.ClientConfig())
	if err == nil {
		err = errors.Join(use(ctx, c), c.Close())
	}
	return errors.Join(err, m.Close())
}
