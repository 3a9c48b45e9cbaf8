package keyring

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

// A restored cluster's keys can't sign a keyring for its source, or for another restore.
func TestForkSignsOnlyForItself(t *testing.T) {
	inFixture(t, func(f *fixture) {
		o := Options{Store: f.store, Master: fileKey(1), Role: presence.Node, Name: "a", Dir: f.TempDir()}
		source, err := Join(f.ctx, o)
		f.ok(err)
		fork, err := source.Fork(f.ctx, memstore.New(time.Now))
		f.ok(err)
		sibling, err := source.Fork(f.ctx, memstore.New(time.Now))
		f.ok(err)
		signedByFork := func(r *Ring) *Document {
			d := draftAfter(r.Document(), r.view.Load().secrets)
			d.Signers, d.signer = fork.Document().Signers, fork.view.Load().secrets.signer
			f.ok(d.seal())
			return d.Document
		}
		if signedByFork(sibling).Follows(sibling.Document()) || !signedByFork(fork).Follows(fork.Document()) {
			f.Error("the fork signs for its sibling, or not for itself")
		}
		f.put(Key, signedByFork(source).Bytes())
		f.fails(source.sync(f.ctx), ErrForeign, "restore")
		_, err = Join(f.ctx, o)
		f.fails(err, ErrForeign, "restore")
	})
}
