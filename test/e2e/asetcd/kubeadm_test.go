//go:build linux

package asetcd

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// TestKubeadmsManifest runs the command line that kubeadm writes, with kubeadm's certificates. Only its addresses are the
// test's. test/guides/kubeadm has the long test with kubelets.
func TestKubeadmsManifest(t *testing.T) {
	t.Parallel()
	ctx, m, metrics := within(t), newMember(t, "cp-1", ""), testutil.FreeAddr(t)
	patches := t.TempDir()
	const grace = "\n  terminationGracePeriodSeconds: 120\n" // the patch in docs/install/kubeadm.md
	must(t, os.WriteFile(patches+"/etcd.yaml", []byte("spec:"+grace), 0o600))
	config, pki := filepath.Join(m.dir, "kubeadm.yaml"), filepath.Join(m.dir, "pki")
	must(t, os.WriteFile(config, fmt.Appendf(nil, `
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.21}
nodeRegistration: {name: cp-1, criSocket: "unix:///none"}
patches: {directory: %s}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.3
encryptionAlgorithm: ECDSA-P256
certificatesDir: %s
etcd: {local: {dataDir: %s}}
`, patches, pki, m.dataDir()), 0o600))
	kubeadm := func(phase string) string {
		args := append(strings.Fields("init phase "+phase), "--config", config)
		cmd := exec.CommandContext(ctx, tools.Path(t, "kubeadm@1.34"), args...)
		cmd.Env = append(os.Environ(), "KUBEADM_INIT_DRYRUN_DIR="+m.dir)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("kubeadm %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	kubeadm("certs all")
	manifest := kubeadm("etcd local --dry-run")
	if !strings.Contains(manifest, strings.TrimSpace(grace)) {
		t.Errorf("kubeadm ignored the patch:\n%s", manifest)
	}
	here := strings.NewReplacer("https://127.0.0.1:2379,", "", "10.0.0.21:2379", m.clientAddr,
		"10.0.0.21:2380", strings.TrimPrefix(m.peerAt, "http://"), "127.0.0.1:2381", metrics)
	m.args = regexp.MustCompile(`--[a-z-]+=\S+`).FindAllString(here.Replace(manifest), -1)
	m.start()
	for _, probe := range []string{"/livez", "/readyz"} {
		m.Await(ctx, "answers "+probe, func(ctx context.Context) error {
			status, body, err := proc.Page(ctx, metrics, probe)
			if err == nil && status != http.StatusOK {
				err = fmt.Errorf("%s", body)
			}
			return err
		})
	}
	files := transport.TLSInfo{
		TrustedCAFile: pki + "/etcd/ca.crt", CertFile: pki + "/apiserver-etcd-client.crt", KeyFile: pki + "/apiserver-etcd-client.key",
	}
	apiserver, err := files.ClientConfig()
	must(t, err)
	_, err = connect(t, clientv3.Config{Endpoints: []string{"https://" + m.clientAddr}, TLS: apiserver}).Put(ctx, "/registry/k", "v")
	must(t, err)

	nobody, err := transport.TLSInfo{TrustedCAFile: files.TrustedCAFile}.ClientConfig()
	must(t, err)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: nobody}}
	if resp, err := client.Get("https://" + m.clientAddr + "/version"); err == nil {
		resp.Body.Close()
		t.Errorf("a client without a certificate gets %s", resp.Status)
	}
}
