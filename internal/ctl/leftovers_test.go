package ctl

import (
	"testing"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
)

// A node that is started with its data on an empty bucket leaves a registration, a lock and its keyring there.
func TestRestoreOverLeftovers(t *testing.T) {
	l := newEncryptedLab(t)
	into := t.TempDir()
	st := orPanic(open.Open(t.Context(), open.Config{Provider: open.ProviderFile, Bucket: into}))
	_, leftovers := bucket.Inspect(t.Context(), l.c.Store()).Keys(1000)
	for _, key := range leftovers {
		if body, _, err := objectstore.ReadAll(t.Context(), l.c.Store(), key, 1<<20); err == nil { // probe objects are short-lived
			orPanic(st.Put(t.Context(), key, body, objectstore.IfAbsent()))
		}
	}
	has := func(prefix string) bool { return bucket.Inspect(t.Context(), st).Has(prefix) }
	restore := []string{"--to-time", "now", "--encryption-key", l.key, "--into-dir", into}

	l.fails("stop that process first", "restore", restore...)
	if !has(registry.NodesPrefix) || !has(bucket.ElectorLockKey) || !has(bucket.KeyringKey) {
		t.Fatalf("after the refusal the bucket holds %v", objects(t, st))
	}
	if err := l.c.Close(); err != nil {
		t.Fatal(err)
	}
	l.run("restore", restore...)
	if has(registry.NodesPrefix) || has(bucket.ElectorLockKey) {
		t.Errorf("after the restore the bucket holds %v", objects(t, st))
	}
	mustRun(t, "verify", "--dir", into, "--encryption-key", l.recovery)
}
