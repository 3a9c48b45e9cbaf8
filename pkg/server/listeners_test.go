package server

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
)

// An existing socket file is replaced only if its process has exited.
func TestUnixSocketInTheWay(t *testing.T) {
	t.Chdir(t.TempDir()) // a socket's path must be short
	open := func(path string) (net.Listener, error) {
		return listenAtOne(config.Endpoint{Flag: config.ListenClientFlag, Network: "unix", Address: path})
	}
	first, err := open("socket")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("file", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, says := range map[string]string{
		"socket": "another process's socket", "file": "a file of another kind", filepath.Join("no", "socket"): "doesn't exist: create it",
	} {
		if _, err := open(path); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %q", path, err, says)
		}
	}
	first.(*net.UnixListener).SetUnlinkOnClose(false) // as after a kill
	first.Close()
	second, err := open("socket")
	if err != nil {
		t.Fatal(err)
	}
	second.Close()
}

// TestListenerTLSWithEitherTrust: the listeners' certificate doesn't depend on how the cluster's processes trust each other.
func TestListenerTLSWithEitherTrust(t *testing.T) {
	p := newWorld(t).settings(t, 1)
	p.Bucket = p.Cluster.Storage.BucketName
	p.Listeners = config.Listeners{ClientURLs: "https://127.0.0.1:0", CertFile: p.TLS.Cert, KeyFile: p.TLS.Key}
	for _, p.TLS = range []identity.Files{p.TLS, {}} {
		d, err := newProcess(t.Context(), silent(p))
		if err != nil {
			t.Fatal(err)
		}
		if l := d.listeners.listener(p.Listeners.Endpoints()[0]); l.TLS == nil || l.Plain || p.TrustsBucket() != (p.TLS.CA == "") {
			t.Errorf("with the CA %q: %+v", p.TLS.CA, l)
		}
	}
}

func TestListenersKeyThatCantBeUsedIsReported(t *testing.T) {
	w := newWorld(t)
	p, files := w.settings(t, 1), w.certificate(t, identity.RolePeer, "listener")
	p.Listeners = config.Listeners{ClientURLs: "https://127.0.0.1:0", CertFile: files.Cert, KeyFile: files.Key}
	d, err := newProcess(t.Context(), silent(p))
	testutil.Must(t, err)
	namesKey := func() bool {
		_ = d.listeners.tls.CheckHost("localhost") // reads the files again
		return strings.Contains(fmt.Sprint((&nodeProcess{process: d}).checkCertificate()), files.Key)
	}
	testutil.Must(t, os.Rename(files.Key, files.Key+".away"))
	testutil.Equal(t, "whether the missing key is named", namesKey(), true)
	testutil.Must(t, os.Rename(files.Key+".away", files.Key))
	testutil.Equal(t, "whether the restored key is named", namesKey(), false)
}

func TestStatusPageCallsTheClusterAsNetsyctlDoes(t *testing.T) {
	p := newWorld(t).settings(t, 1)
	p.StatusPage = "true"
	d, err := newProcess(t.Context(), silent(p))
	testutil.Must(t, err)
	d.Cluster.ClusterID = config.DefaultClusterID
	h, closePage := d.withStatusPage(http.NotFoundHandler(), config.NodeProgram, nil, nil)
	defer closePage()
	for path, want := range map[string]string{"/status": " objects – Netsy", "/status.json": `"name": "objects"`} {
		answer := httptest.NewRecorder()
		h.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
		if !strings.Contains(answer.Body.String(), want) {
			t.Errorf("%s: want %q in\n%s", path, want, answer.Body)
		}
	}
}

func TestListenersLeaveFilesToTheNode(t *testing.T) {
	for _, c := range []struct{ files, listeners, each int }{{1024, 1, 512}, {1024, 2, 256}, {65536, 2, 31744}, {4, 8, 1}} {
		if got := connectionsEach(c.files, c.listeners); got != c.each {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
