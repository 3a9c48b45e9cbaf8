package etcddiff

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// TestEtcdctl runs the basic etcdctl commands.
func TestEtcdctl(t *testing.T) {
	t.Parallel()
	ctl := etcdctl(t, subjectFor(t).access)
	watch := ctl(t.Context(), "watch", "--prefix", "greeting")
	events, err := watch.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := watch.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = watch.Process.Kill(), watch.Wait() }()
	// etcdctl doesn't report when its watch is established, so put until it prints an event.
	lines := bufio.NewScanner(events)
	first := make(chan string, 1)
	go func() {
		lines.Scan()
		first <- lines.Text()
	}()
	var got string
	for got == "" {
		expect(t, ctl(t.Context(), "put", "greeting/en", "hello"), "OK")
		select {
		case got = <-first:
		default:
		}
	}
	expect(t, ctl(t.Context(), "get", "greeting/en"), "greeting/en\nhello")
	expect(t, ctl(t.Context(), "put", "greeting/fr", "salut"), "OK")
	expect(t, ctl(t.Context(), "get", "--prefix", "--keys-only", "greeting"), "greeting/en\n\ngreeting/fr")
	expect(t, ctl(t.Context(), "del", "greeting/fr"), "1")
	expect(t, ctl(t.Context(), "get", "greeting/fr"), "")
	seen := []string{got}
	for got != "DELETE" && lines.Scan() {
		got = lines.Text()
		seen = append(seen, got)
	}
	if !strings.HasPrefix(strings.Join(seen, " "), "PUT greeting/en hello") || !strings.HasSuffix(strings.Join(seen, " "), "PUT greeting/fr salut DELETE") {
		t.Errorf("etcdctl watch printed %q", seen)
	}
}

// TestEtcdctlMaintenance uses the server as an operator does.
func TestEtcdctlMaintenance(t *testing.T) {
	t.Parallel()
	ctl := etcdctl(t, subjectFor(t).access)
	expect(t, ctl(t.Context(), "put", "greeting", "hello"), "OK")
	file := filepath.Join(t.TempDir(), "snapshot.db")
	for _, c := range []struct{ args, says string }{
		{"endpoint status -w table", "3.6."},
		{"endpoint hashkv -w table", "HASH"},
		{"defrag", "Finished defragmenting"},
		{"snapshot save " + file, "Server version 3.6.0"},
	} {
		out, err := ctl(t.Context(), strings.Fields(c.args)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), c.says) {
			t.Errorf("etcdctl %s: %v, printed %s", c.args, err, out)
		}
		t.Logf("%s", out)
	}
}

// TestEtcdctlLocks checks that etcdctl's client-side locks and elections interoperate with the Lock and Election
// services.
func TestEtcdctlLocks(t *testing.T) {
	t.Parallel()
	s := subjectFor(t)
	ctl := etcdctl(t, s.access)
	// hold starts a command that acquires a lock or leadership. It returns the output, and a function that stops the
	// command.
	hold := func(args ...string) (says string, release func()) {
		t.Helper()
		cmd := ctl(t.Context(), args...)
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		says, err = bufio.NewReader(out).ReadString('\n')
		if err != nil {
			t.Fatalf("%v: %v", cmd.Args, err)
		}
		return says, func() {
			if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil && cmd.ProcessState == nil {
				t.Error(err)
			}
		}
	}
	// afterwards checks that f doesn't return before release is called.
	afterwards := func(release func(), f func() error) {
		t.Helper()
		done := make(chan error, 1)
		go func() { done <- f() }()
		select {
		case err := <-done:
			t.Fatalf("it didn't wait: %v", err)
		case <-time.After(300 * time.Millisecond):
		}
		release()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}

	locks := v3lockpb.NewLockClient(s.conn)
	key, release := hold("lock", "l")
	if !strings.HasPrefix(key, "l/") {
		t.Errorf("etcdctl lock printed %q", key)
	}
	var mine *v3lockpb.LockResponse
	afterwards(release, func() (err error) {
		mine, err = locks.Lock(t.Context(), &v3lockpb.LockRequest{Name: []byte("l")})
		return err
	})
	unlock := func() {
		if _, err := locks.Unlock(t.Context(), &v3lockpb.UnlockRequest{Key: mine.Key}); err != nil {
			t.Error(err)
		}
	}
	afterwards(unlock, func() error { return ctl(t.Context(), "lock", "l", "true").Run() })

	elections := v3electionpb.NewElectionClient(s.conn)
	key, release = hold("elect", "e", "etcdctl")
	leader, err := elections.Leader(t.Context(), &v3electionpb.LeaderRequest{Name: []byte("e")})
	if err != nil || string(leader.Kv.Key) != strings.TrimSpace(key) || string(leader.Kv.Value) != "etcdctl" {
		t.Errorf("etcdctl leads by %q; the service says %v, %v", key, leader, err)
	}
	afterwards(release, func() error {
		_, err := elections.Campaign(t.Context(), &v3electionpb.CampaignRequest{Name: []byte("e"), Value: []byte("service")})
		return err
	})
	listen := ctl(t.Context(), "elect", "--listen", "e")
	out, err := listen.StdoutPipe()
	if err == nil {
		err = listen.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = listen.Process.Kill(), listen.Wait() }()
	lines := bufio.NewScanner(out)
	if !lines.Scan() || !strings.HasPrefix(lines.Text(), "e/") || !lines.Scan() || lines.Text() != "service" {
		t.Errorf("etcdctl hears of another leader: %q", lines.Text())
	}
}

// etcdctl returns a function that builds etcdctl commands.
func etcdctl(t *testing.T, a access) func(ctx context.Context, args ...string) *exec.Cmd {
	t.Helper()
	path := tools.Path(t, "etcdctl")
	// By default a login gets two seconds, which a busy machine may need for the password's hash alone.
	flags := []string{"--endpoints=" + strings.Join(a.Endpoints, ","), "--dial-timeout=1m", "--command-timeout=1m"}
	if a.CA != "" {
		flags = append(flags, "--cacert="+a.CA, "--cert="+a.Cert, "--key="+a.Key)
	}
	return func(ctx context.Context, args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, path, append(append([]string{}, flags...), args...)...)
	}
}

// expect runs a command and compares what it prints.
func expect(t *testing.T, cmd *exec.Cmd, want string) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if got := strings.TrimSpace(string(out)); err != nil || got != want {
		t.Fatalf("%v: %v, printed %q, want %q", cmd.Args, err, got, want)
	}
}
