package keyring

import (
	"fmt"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func (f *fixture) deregister(name string) {
	f.Helper()
	reg := registry.New(f.store, "c")
	n, err := reg.Node(f.ctx, name)
	f.ok(err)
	f.ok(reg.Deregister(f.ctx, n))
}

func TestPlainNodeThatIsBrieflyDown(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.elect(nil)()
		f.register("plain", false)
		a := f.node("a", fileKey(1))
		f.elect(a.Ring)
		f.deregister("plain")
		if time.Sleep(time.Minute); a.Encrypting() {
			f.Fatal("encryption began while a node without the key was restarting")
		}
		_, err := Confirm(f.ctx, f.store, fileKey(1))
		f.ok(err)
		if time.Sleep(time.Minute); !a.Encrypting() {
			f.Error("encryption has not begun after it was confirmed")
		}
	})
}

// The node of an encrypted cluster has brought its keyring into a plain cluster's bucket, as 0.3.0 allows.
func TestCancel(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.elect(nil)()
		f.write(nil)
		o := Options{Store: memstore.New(time.Now), Master: fileKey(1), Role: presence.Node, Name: "stray", Dir: f.TempDir()}
		_, err := Join(f.ctx, o)
		f.ok(err)
		o.Store = nil
		stray := f.start(o)
		f.elect(stray.Ring)()
		awaitPolls()
		f.fails(CheckPlain(f.ctx, f.store, ""), ErrWrongKey, "")
		f.fails(Cancel(f.ctx, f.store), ErrNeeded, "node stray")
		chunk := f.write(stray.Ring)
		stray.stop(f.ctx)
		f.fails(Cancel(f.ctx, f.store), ErrNeeded, chunk+" is encrypted")
		f.put(chunk, []byte("nonsense"))
		f.fails(Cancel(f.ctx, f.store), ErrNeeded, chunk+" is damaged")
		f.remove(chunk)

		f.ok(Cancel(f.ctx, f.store))
		f.ok(Cancel(f.ctx, f.store))
		f.ok(CheckPlain(f.ctx, f.store, ""))
		f.elect(nil)
		time.Sleep(5 * time.Minute)
		if h, err := leaderlock.Read(f.ctx, f.store, bucket.ElectorLockKey, "c"); h.LeaderID == "" || f.status() != nil {
			f.Errorf("the elector is %q (%v), and encryption is %s", h.LeaderID, err, f.status())
		}
	})
}

func TestHoldersOfKilledMachinesAreSwept(t *testing.T) {
	inFixture(t, func(f *fixture) {
		count := func() int {
			page, err := f.store.List(f.ctx, bucket.KeyHolderPrefix, "", 0)
			f.ok(err)
			return len(page.Objects)
		}
		f.elect(f.node("stays", fileKey(1)).Ring)
		for i := range 40 {
			name := fmt.Sprint("n", i)
			p := f.node(name, fileKey(1))
			time.Sleep(time.Minute)
			f.ok(p.kill())
			f.deregister(name)
			if n := count(); n > 8 {
				f.Fatalf("%d holders after %d machines", n, i+1)
			}
		}
		f.node("last", fileKey(1))
		if time.Sleep(holderTable.Expiry()); count() != 2 {
			f.Errorf("%d holders of 2 nodes", count())
		}
	})
}
