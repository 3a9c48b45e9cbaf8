//go:build linux

package systemd

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const instanceID = "i-0123456789abcdef0"

// mockAWS serves EC2's instance metadata (version 2), Auto Scaling's lifecycle actions, and the master key as a parameter of SSM.
type mockAWS struct {
	masterKey   string
	terminating atomic.Bool
	polls       atomic.Int64 // requests for the lifecycle state
	join, leave hook
}

// hook records the calls for one lifecycle hook.
type hook struct {
	name      string
	extended  atomic.Bool // a heartbeat has arrived
	completed atomic.Pointer[url.Values]
}

// mockAddr is on the machine's own loopback interface.
const mockAddr = "127.0.0.1:1338"

func startMockAWS(t *testing.T, m *machine, masterKey string) *mockAWS {
	a := &mockAWS{masterKey: masterKey, join: hook{name: "netsy-join"}, leave: hook{name: "netsy-leave"}}
	server := &httptest.Server{Listener: m.listen(t, mockAddr), Config: &http.Server{Handler: a}}
	server.Start()
	t.Cleanup(server.Close)
	return a
}

func (a *mockAWS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const ttl, token, get = "X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "session-token", "GET /latest/meta-data/"
	switch request := r.Method + " " + r.URL.Path; {
	case r.Header.Get("X-Amz-Target") == "AmazonSSM.GetParameter":
		fmt.Fprintf(w, `{"Parameter": {"Value": %q}}`, a.masterKey)
	case r.PostFormValue("LifecycleHookName") == a.join.name:
		a.join.ServeHTTP(w, r)
	case r.PostFormValue("LifecycleHookName") == a.leave.name:
		a.leave.ServeHTTP(w, r)
	case request == "PUT /latest/api/token" && r.Header.Get(ttl) != "":
		w.Header().Set(ttl, r.Header.Get(ttl))
		fmt.Fprint(w, token)
	case r.Header.Get("X-Aws-Ec2-Metadata-Token") != token:
		w.WriteHeader(http.StatusUnauthorized)
	case request == get+"placement/availability-zone/":
		fmt.Fprint(w, region+"a")
	case request == get+"iam/security-credentials/":
		fmt.Fprint(w, "netsy")
	case request == get+"iam/security-credentials/netsy":
		fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": "netsy", "SecretAccessKey": "netsy-local-only", "Token": "", "Expiration": %q}`,
			time.Now().UTC().Add(6*time.Hour).Format(time.RFC3339))
	case request == get+"autoscaling/target-lifecycle-state" && a.polls.Add(1) > 1: // the first poll fails
		if a.terminating.Load() {
			fmt.Fprint(w, "Terminated")
		} else {
			fmt.Fprint(w, "InService")
		}
	default:
		http.NotFound(w, r)
	}
}

func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	action := r.PostFormValue("Action")
	if action == "RecordLifecycleActionHeartbeat" {
		h.extended.Store(true)
	} else {
		h.completed.Store(&r.PostForm)
	}
	fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult/></%[1]sResponse>", action)
}

// listen opens a port in the machine's network namespace.
func (m *machine) listen(t *testing.T, addr string) (l net.Listener) {
	t.Helper()
	ns, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", m.leader))
	check(t, err)
	defer ns.Close()
	home, err := os.Open("/proc/thread-self/ns/net")
	check(t, err)
	defer home.Close()
	var g errgroup.Group
	g.Go(func() (err error) {
		runtime.LockOSThread() // after an error, the thread is discarded
		if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		if l, err = net.Listen("tcp", addr); err != nil {
			return err
		}
		// The thread must survive: it may have started systemd-nspawn, which would be killed with it.
		if err = unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err == nil {
			runtime.UnlockOSThread()
		}
		return err
	})
	check(t, g.Wait())
	return l
}
