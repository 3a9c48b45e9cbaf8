package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/kubernetes/harness"
)

const release = "1.34"

const kubeconfig = `apiVersion: v1
kind: Config
clusters: [{name: soak, cluster: {server: %q, certificate-authority: %q, tls-server-name: %q}}]
users: [{name: soak, user: {token: %q}}]
contexts: [{name: soak, context: {cluster: soak, user: soak}}]
current-context: soak
`

// controlPlane is Kubernetes' three programs, and kwok in place of the kubelets.
type controlPlane struct {
	t           *testing.T
	api         *harness.APIServer
	client      *kubernetes.Clientset
	controllers []*harness.Process
	kwok        *harness.Process // one of the controllers
	restarts    int              // of controllers
}

func startControlPlane(t *testing.T, netsy *cluster.Cluster) *controlPlane {
	store := harness.On(t, netsy)
	store.Certs = identity.Files{} // plain text
	api := harness.NewAPIServer(store, harness.Options{
		Release: release, EventTTL: 5 * time.Minute, CompactionInterval: harness.DefaultInterval,
	})
	api.Start()
	admin := api.Config
	admin.Timeout = 30 * time.Second
	client, err := kubernetes.NewForConfig(admin)
	must(t, err)

	dir := filepath.Dir(api.LogFile)
	config := filepath.Join(dir, "kubeconfig")
	text := fmt.Appendf(nil, kubeconfig, admin.Host, admin.CAFile, admin.ServerName, admin.BearerToken)
	must(t, os.WriteFile(config, text, 0o600))
	c := &controlPlane{t: t, api: api, client: client}
	start := func(program string, args ...string) *harness.Process {
		p := harness.NewProcess(t, program, program, dir, append(args, "--kubeconfig="+config)...)
		p.Env = append(p.Env, "HOME="+dir) // kwok would read the user's ~/.kwok
		p.Start()
		c.controllers = append(c.controllers, p)
		return p
	}
	c.kwok = start("kwok", "--manage-all-nodes", "--node-lease-duration-seconds=40", "--cidr=10.0.0.1/12")
	start("kube-scheduler@"+release, "--secure-port=0")
	start("kube-controller-manager@"+release, "--secure-port=0", "--kube-api-qps=100", "--flex-volume-plugin-dir="+t.TempDir())
	return c
}

// revive restarts the programs that have exited. A controller exits when it loses its leader lease, which is only
// counted. kube-apiserver exits when a watch cache differs from the store, which fails the test.
func (c *controlPlane) revive() {
	if !c.api.Running() {
		c.t.Errorf("kube-apiserver ended by itself: see %s", c.api.LogFile)
		c.api.Start()
	}
	for _, p := range c.controllers {
		if !p.Running() {
			note(c.t, "%s has ended, and is started again", p.Name)
			c.restarts++
			p.Start()
		}
	}
}

// restartKwok makes kwok look at every pod again. Unlike a kubelet, it gives up on a pod if kube-apiserver answers
// with status 500, as it does for a write that was under way when a machine died.
func (c *controlPlane) restartKwok() {
	c.revive()
	c.kwok.Kill()
	c.kwok.Start()
}

func (c *controlPlane) stop() {
	for _, p := range append(c.controllers, c.api.Process) {
		if p.Running() {
			p.Kill()
		}
	}
}

func (c *controlPlane) measure(s sample) {
	s["controller_restarts"] = float64(c.restarts)
	page, err := c.client.RESTClient().Get().AbsPath("/metrics").DoRaw(c.t.Context())
	if err != nil {
		note(c.t, "no metrics of kube-apiserver: %v", err)
		return
	}
	const checks, requests = "apiserver_storage_consistency_checks_total", "apiserver_request_total"
	for _, status := range []string{"success", "failure", "error"} {
		s["checks."+status] = metric(page, checks, `status="`+status+`"`)
	}
	s["checks.pods"] = metric(page, checks, `status="success"`, `resource="pods"`)
	s["api.requests"] = metric(page, requests)
	s["api.errors"] = metric(page, requests, `code="5`, `component="apiserver"`) // 5xx, but not of /readyz
	s["pods_scheduled"] = metric(page, requests, `subresource="binding"`, `code="201"`)
}
