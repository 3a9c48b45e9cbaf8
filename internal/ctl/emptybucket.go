package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/bucket/trust"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/record"
)

// A cluster that begins with a history begins with a lone snapshot: one object, and nothing
// beside it but its keyring.

// errNotEmpty means that a new history can't begin where there is something.
var errNotEmpty = errors.New("there is something in the bucket already")

// fill makes a finished draft the only snapshot of an empty bucket.
func (b *clusterBucket) fill(ctx context.Context, d *snapshot.Draft, keys newKeys, p *progress) error {
	if err := b.checkEmpty(ctx); err != nil { // again, because making the draft took time
		return err
	}
	st, err := keys.install(ctx, b.store)
	if err != nil {
		return err
	}
	info := d.Info()
	p.step("writing %s into %s, %s, and reading it back", info.Key, b.store, text.Size(info.Size))
	created, err := snapshot.New(st, snapshot.Options{}).Publish(ctx, d, p.bytes)
	if err != nil {
		return err
	}
	if there, err := b.soleSnapshot(ctx); err != nil || there != info.Last.Revision || !created {
		return errors.Join(fmt.Errorf("something else began to write into %s meanwhile: stop it, empty this place, and run the command again", b.store), err)
	}
	return nil
}

// checkEmpty returns errNotEmpty if the bucket holds any trace of a history.
func (b *clusterBucket) checkEmpty(ctx context.Context) error {
	rev, err := b.soleSnapshot(ctx)
	if err == nil && rev != 0 {
		err = notEmpty(b.store, []string{fmt.Sprintf("a snapshot at revision %d", rev)})
	}
	return err
}

// soleSnapshot says whether there is nothing (0), or nothing but one snapshot, whose revision is
// returned. Anything else is errNotEmpty, which names it.
func (b *clusterBucket) soleSnapshot(ctx context.Context) (record.Revision, error) {
	const naming = 5 // objects; more would not say more
	var names []string
	page, err := listTraces(ctx, b.store, naming+1)
	if err != nil {
		return 0, fmt.Errorf("listing %s: %w", b.store, err)
	}
	for _, o := range page.Objects[:min(len(page.Objects), naming)] {
		names = append(names, o.Key)
	}
	switch n := len(page.Objects); {
	case n == 0:
		return 0, nil
	case n == 1:
		if rev, err := objectlog.ParseSnapshotKey(names[0]); err == nil {
			return rev, nil
		}
	case n > naming || page.More:
		names = append(names, "and more")
	}
	return 0, notEmpty(b.store, names)
}

// leftOver reports whether an object is no trace of a history. A process that was killed as it started may have left its
// certificate, and a restore that was interrupted its keyring.
func leftOver(o objectstore.Info) bool {
	return strings.HasPrefix(o.Key, trust.Prefix) || strings.HasPrefix(o.Key, bucket.KeyHolderPrefix) || o.Key == bucket.KeyringKey
}

// listTraces lists the first objects that aren't left over.
func listTraces(ctx context.Context, st objectstore.Store, limit int) (objectstore.Page, error) {
	page, err := st.List(ctx, "", "", limit)
	i := slices.IndexFunc(page.Objects, leftOver)
	if err != nil || i < 0 {
		return page, err
	}
	rest := objectstore.Page{Objects: page.Objects[:i]}
	err = objectstore.ListAll(ctx, st, "", page.Objects[i].Key, func(o objectstore.Info) error {
		if leftOver(o) {
			return nil
		}
		if rest.More = len(rest.Objects) == limit; rest.More {
			return io.EOF
		}
		rest.Objects = append(rest.Objects, o)
		return nil
	})
	if rest.More {
		err = nil
	}
	return rest, err
}

func notEmpty(st objectstore.Store, names []string) error {
	return fmt.Errorf("%s: %w: %s: a cluster that begins with a history needs a bucket or key prefix (storage.key_prefix) of its own",
		st, errNotEmpty, strings.Join(names, ", "))
}
