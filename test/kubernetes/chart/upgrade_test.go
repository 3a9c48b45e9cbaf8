package chart

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// followThePage runs the commands of docs/install/helm.md that install the chart, upgrade it, and give it volumes.
func followThePage(t *testing.T, cfg *rest.Config) {
	page, err := os.ReadFile(root + "/docs/install/helm.md")
	check(t, err)
	deploy, err := filepath.Abs(root + "/deploy")
	check(t, err)
	dir, programs := t.TempDir(), tools.Dir(t, "helm", "kubectl@1.34")
	check(t, os.Symlink(deploy, dir+"/deploy"))
	check(t, os.WriteFile(dir+"/my-values.yaml", []byte("bucket: s3://my-netsy-bucket/prod"), 0o600))
	check(t, os.WriteFile(dir+"/kubeconfig", fmt.Appendf(nil, `
clusters: [{name: c, cluster: {server: %q, certificate-authority: %q, tls-server-name: %q}}]
users: [{name: c, user: {token: %q}}]
contexts: [{name: c, context: {cluster: c, user: c}}]
current-context: c
`, cfg.Host, cfg.CAFile, cfg.ServerName, cfg.BearerToken), 0o600))
	shown := func(pattern string) string {
		found := regexp.MustCompile(`\$ (` + pattern + `.*)`).FindStringSubmatch(strings.ReplaceAll(string(page), "\\\n", ""))
		if found == nil {
			t.Fatalf("the page has no command %s", pattern)
		}
		return found[1]
	}
	const get = "kubectl -n storage get statefulset prod-netsy -o jsonpath="
	for _, step := range [][2]string{
		{shown("helm install") + " --set nodes.persistence.enabled=false", "netsyctl init"},
		{shown("helm upgrade .*v1.2.4"), ""},
		{"! " + shown("helm upgrade .*persistence"), "--cascade=orphan"},
		{shown("kubectl .*--cascade=orphan") + " --wait=false", ""},
		{`kubectl -n storage patch statefulset prod-netsy -p '{"metadata": {"finalizers": null}}'`, ""}, // for the garbage collector
		{shown("helm upgrade .*persistence"), ""},
		{get + "'{.spec.template..image} {.spec.volumeClaimTemplates[0].metadata.name}'", "registry.example.com/netsy:v1.2.4 data"},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", step[0])
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + programs, "HOME=" + dir, "KUBECONFIG=" + dir + "/kubeconfig"}
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), step[1]) {
			t.Fatalf("%s: %v, want %q\n%s", step[0], err, step[1], out)
		}
	}
}

// TestTemporaryDirectory: netsyctl in a node's pod needs /tmp, which an operator may have mounted already.
func TestTemporaryDirectory(t *testing.T) {
	for _, more := range []string{`{}`, `{nodes: {extraVolumes: [{name: tmp, emptyDir: {}}], extraVolumeMounts: [{name: tmp, mountPath: /tmp}]}}`} {
		mounts := mustRender(t, values(t, chartDir+"/ci/bucket-only.yaml", more)).pods()["node"].Spec.Containers[0].VolumeMounts
		if mounts = slices.DeleteFunc(mounts, func(m corev1.VolumeMount) bool { return m.MountPath != "/tmp" || m.ReadOnly }); len(mounts) != 1 {
			t.Errorf("%s: /tmp is %v", more, mounts)
		}
	}
}
