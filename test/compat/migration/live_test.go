package migration

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/test/internal/proc"
)

// TestLive imports the current state of a running etcd, authenticating as root.
func TestLive(t *testing.T) {
	t.Run("3.5", func(t *testing.T) { live(t, "3.5.", startProgram(t, "etcd@3.5", t.TempDir()).Client) })
	t.Run("3.6", func(t *testing.T) { live(t, "3.6.", startEtcd(t, t.TempDir()).Client) })
}

func live(t *testing.T, version string, e *clientv3.Client) {
	from := e.Endpoints()[0]
	if st, err := e.Status(within(t), from); err != nil || !strings.HasPrefix(st.Version, version) {
		t.Fatalf("this is etcd %+v, %v, want %s", st, err, version)
	}
	newWorkload(t, e, false).run(300)
	present, last := stateAt(t, e, 0), revision(t, e)

	p := newPlace(t)
	done := p.mustCtl(t, "import", "etcd", "--keep-revisions", "--from", from)
	if done["result"] != "imported" || done["etcd_revision"] != float64(last) || done["start_revision"] != float64(last+1) {
		t.Errorf("%v", done)
	}
	if again := p.mustCtl(t, "import", "etcd", "--keep-revisions", "--from", from); again["result"] != "already imported" {
		t.Errorf("a second import: %v", again)
	}
	p.verify(t)
	n := p.start(t)
	equal(t, "keys", stateAt(t, n.Client, 0), present)
	watch := n.Watch(within(t), "/", clientv3.WithPrefix(), clientv3.WithRev(last+1))
	put, err := n.Put(within(t), "/registry/new", "")
	check(t, err)
	if got := <-watch; len(got.Events) != 1 || got.Events[0].Kv.ModRevision != put.Header.Revision {
		t.Errorf("a watch from the import on: %+v", got)
	}

	_, err = e.UserAdd(within(t), "root", "secret")
	check(t, err)
	_, err = e.UserGrantRole(within(t), "root", "root")
	check(t, err)
	_, err = e.AuthEnable(within(t))
	check(t, err)
	for _, login := range [][]string{nil, {"--user", "root:secret"}} {
		_, err := newPlace(t).ctl(t, append([]string{"import", "etcd", "--from", from}, login...)...)
		if err == nil || !strings.Contains(err.Error(), "--snapshot") {
			t.Errorf("with Auth on and the flags %q: got the error %v, want a refusal that names --snapshot", login, err)
		}
	}
}

// TestLiveChanges checks that a client's write fails an import, but a lease expiry doesn't. Events keep expiring after
// Kubernetes is stopped.
func TestLiveChanges(t *testing.T) {
	for name, c := range map[string]*clientv3.Client{"etcd": startEtcd(t, t.TempDir()).Client, "kine": startKine(t)} {
		t.Run(name, func(t *testing.T) {
			// write returns the revision. kine knows only transactions of this form.
			write := func(op clientv3.Op, modified int64) int64 {
				key := string(op.KeyBytes())
				resp, err := c.Txn(within(t)).If(clientv3.Compare(clientv3.ModRevision(key), "=", modified)).Then(op).Else(clientv3.OpGet(key)).Commit()
				check(t, err)
				return resp.Header.Revision
			}
			leased := func(key string, seconds int64) int64 {
				lease, err := c.Grant(within(t), seconds)
				check(t, err)
				return write(clientv3.OpPut(key, "1", clientv3.WithLease(lease.ID)), 0)
			}
			fetch := func(what string, want error, meanwhile func()) {
				once := sync.OnceFunc(meanwhile)
				f, err := etcdsnap.Fetch(within(t), c.ActiveConnection(), etcdsnap.FetchOptions{Dir: t.TempDir(), Progress: func(_, _ int64) { once() }})
				if err == nil {
					err = f.Close()
				}
				if !errors.Is(err, want) {
					t.Errorf("%s: %v, want %v", what, err, want)
				}
			}

			var created int64
			fetch("a put", etcdsnap.ErrWentOn, func() { created = write(clientv3.OpPut("/registry/pod", "1"), 0) })
			fetch("a delete", etcdsnap.ErrWentOn, func() { write(clientv3.OpDelete("/registry/pod"), created) })
			if name == "etcd" {
				created = leased("/registry/lock", 3600)
				fetch("a delete while the lease lasts", etcdsnap.ErrWentOn, func() { write(clientv3.OpDelete("/registry/lock"), created) })
			}
			created = leased("/registry/event", 3)
			fetch("an expiry", nil, func() {
				proc.Until(t, t.Context(), "the event expires", func(context.Context) error {
					if revision(t, c) == created {
						return errors.New("it is still there")
					}
					return nil
				})
			})
		})
	}
}
