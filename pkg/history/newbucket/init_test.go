package newbucket

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/bootstrap"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func TestInitChangesNothingInAUsedPrefix(t *testing.T) {
	const claim = `{"cluster_id": "c", "write_id": "w"}`
	for key, want := range map[string]error{
		objectlog.SnapshotKey(1): ErrHasCluster,
		bucket.BootstrapKey:      ErrHasCluster,
		objectlog.ChunkKey(1):    ErrNotEmpty,
		bucket.CopyKey:           ErrNotEmpty,
		registry.NodeKey("a"):    ErrNotEmpty,
		bucket.ElectorLockKey:    ErrNotEmpty,
		"tenant/cluster.json":    ErrNotEmpty,
	} {
		ctx, st := t.Context(), memstore.New(time.Now)
		_, err := st.Put(ctx, key, []byte(claim), objectstore.Always())
		testutil.Must(t, err)
		if err := Init(ctx, st, nil, Secrecy{IsDirectory: true}, Quiet{}); !errors.Is(err, want) {
			t.Errorf("beside %s: got %v, want %v", key, err, want)
		}
		keys, leftovers := bucket.Inspect(ctx, st).Keys(10)
		if all := append(keys, leftovers...); !slices.Equal(all, []string{key}) {
			t.Errorf("beside %s: the bucket has %v afterwards", key, all)
		}
	}
}

// afterUpload calls a function as soon as a snapshot is in the bucket.
type afterUpload struct {
	objectstore.Store
	then func()
}

func (s afterUpload) PutStream(ctx context.Context, key string, body io.ReadSeeker, size int64, cond objectstore.Condition) (objectstore.Version, error) {
	if strings.HasPrefix(key, objectlog.SnapshotPrefix) {
		defer s.then()
	}
	return s.Store.PutStream(ctx, key, body, size, cond)
}

func TestFillBesideAnotherWriter(t *testing.T) {
	ctx := t.Context()
	put := func(key string) func(objectstore.Store) error {
		return func(st objectstore.Store) error {
			_, err := st.Put(ctx, key, []byte("x"), objectstore.Always())
			return err
		}
	}
	for _, c := range []struct {
		name      string
		meanwhile func(objectstore.Store) error
		succeeds  bool
	}{
		{"a waiting elector begins with the snapshot", func(st objectstore.Store) error {
			o := bootstrap.Options{Store: st, Registry: registry.New(st, "c"), Snapshots: snapshot.New(st, snapshot.Options{}), NeedsHistory: true}
			_, err := bootstrap.New(o).EnsureCluster(ctx)
			return errors.Join(err, put(objectlog.ChunkKey(2))(st), put(objectlog.SnapshotKey(2))(st))
		}, true},
		{"a waiting node registers", put(registry.NodeKey("a")), true},
		{"an elector begins an empty cluster", func(st objectstore.Store) error {
			_, err := registry.New(st, "c").CreateCluster(ctx, registry.Beginning{})
			return err
		}, false},
		{"another restore", put(objectlog.SnapshotKey(7)), false},
		{"an uploaded history", put(bucket.BootstrapKey), false},
		{"an old Primary", put(objectlog.ChunkKey(9)), false},
	} {
		st := memstore.New(time.Now)
		err := Init(ctx, afterUpload{st, func() { testutil.Must(t, c.meanwhile(st)) }}, nil, Secrecy{IsDirectory: true}, Quiet{})
		if (err == nil) != c.succeeds {
			t.Errorf("%s: got the error %v, want success to be %v", c.name, err, c.succeeds)
		}
	}
}
