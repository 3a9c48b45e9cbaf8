package server

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func (l *lan) keysIn(st objectstore.Store) (keys []string) {
	page, err := st.List(l.Context(), "", "", 1000)
	l.must(err)
	for _, o := range page.Objects {
		keys = append(keys, o.Key)
	}
	return keys
}

func (l *lan) wantNoCluster(st objectstore.Store) {
	l.Helper()
	if bucket.Inspect(l.Context(), st).Head() != nil {
		l.Fatalf("a cluster has begun, with %v", l.keysIn(st))
	}
}

func TestProcessesWaitForInit(t *testing.T) {
	key := filepath.Join(t.TempDir(), "master.key")
	if _, err := keyring.GenerateKeyFile(key); err != nil {
		t.Fatal(err)
	}
	for key, printed := range map[string]string{"": "make a master key (netsyctl encryption generate master.key)", key: "netsyctl init --encryption-key " + key} {
		for _, roles := range [][]string{{"node"}, {"bare-node", "elector", "compactor"}} {
			inLAN(t, func(l *lan) {
				st := memstore.New(time.Now)
				var hosts []*host
				for _, role := range roles {
					c := command{role: role, name: role, dir: fastDir(t), key: key, store: st, awaitsInit: true}
					out, err := l.check(c)
					if err == nil {
						l.Fatalf("--check of a %s passes in an empty bucket", role)
					}
					l.says(errors.New(out), printed)
					hosts = append(hosts, l.start(c))
				}
				time.Sleep(time.Hour)
				if keys := l.keysIn(st); len(keys) > 0 {
					l.Fatalf("%v have written %v into an empty bucket", roles, keys)
				}

				master, err := keyring.ParseMaster(key)
				l.must(err)
				l.must(newbucket.Init(l.Context(), st, master, newbucket.Secrecy{AllowUnencrypted: true}, newbucket.Quiet{}))
				time.Sleep(time.Minute)
				synctest.Wait() // so that the test may read what the hosts have set
				for _, h := range hosts {
					l.must(h.failure())
				}
				hosts[0].serves("")
			})
		}
	}
}

// The snapshot of init is no import. Clients of the replaced etcd would be told that their keys don't exist.
func TestInitDoesNotAdmitEtcdsDirectory(t *testing.T) {
	inLAN(t, func(l *lan) {
		c := command{role: "node", name: "n", dir: fastDir(t), store: memstore.New(time.Now), awaitsInit: true}
		l.must(os.MkdirAll(filepath.Join(c.dir, "member", "snap"), 0o700))
		l.must(newbucket.Init(l.Context(), c.store, nil, newbucket.Secrecy{AllowUnencrypted: true}, newbucket.Quiet{}))
		_, err := l.try(c)
		l.says(err, "holds etcd's data")
	})
}

// The node with the data must be able to stay, so that the operator can rebuild the bucket from it.
func TestNoClusterBeginsInAnEmptiedBucket(t *testing.T) {
	for _, restartsElector := range []bool{false, true} {
		inLAN(t, func(l *lan) {
			st := memstore.New(time.Now)
			l.must(newbucket.Init(l.Context(), st, nil, newbucket.Secrecy{AllowUnencrypted: true}, newbucket.Quiet{}))
			as := func(role, name string) command {
				return command{role: role, name: name, dir: fastDir(t), store: st, awaitsInit: true}
			}
			elector, old := l.start(as("elector", "e")), l.start(as("bare-node", "old"))
			old.put("ours")
			old.stop()
			if restartsElector {
				elector.stop()
			}
			for _, key := range l.keysIn(st) {
				l.must(st.Delete(l.Context(), key, objectstore.Always()))
			}
			if restartsElector {
				l.start(elector.command)
			}
			l.start(as("node", "replacement"))
			time.Sleep(10 * time.Minute)
			l.wantNoCluster(st)

			old = l.start(old.command)
			time.Sleep(time.Minute)
			l.must(old.failure())
			if err := newbucket.Init(l.Context(), st, nil, newbucket.Secrecy{AllowUnencrypted: true}, newbucket.Quiet{}); !errors.Is(err, newbucket.ErrNotEmpty) {
				l.Fatalf("init beside a node with data: got %v, want ErrNotEmpty", err)
			}
			l.wantNoCluster(st)
		})
	}
}

// A node whose database is unreadable is admitted, and has no promise with which to stop its own elector.
func TestDamagedNodeBeginsNoClusterInAMistypedPrefix(t *testing.T) {
	inLAN(t, func(l *lan) {
		c := command{role: "node", name: "n", dir: fastDir(t), store: memstore.New(time.Now), awaitsInit: true}
		l.must(os.WriteFile(filepath.Join(c.dir, "netsy.db"), make([]byte, 1<<16), 0o600))
		h := l.start(c)
		time.Sleep(10 * time.Minute)
		l.must(h.failure())
		l.wantNoCluster(c.store)
	})
}
