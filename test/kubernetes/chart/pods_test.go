package chart

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/identity"
	"github.com/netsy-io/netsy/test/internal/stoptime"
)

// programsOf maps each component to its program.
var programsOf = map[string]config.Program{
	"node": config.NodeProgram, "elector": config.ElectorProgram, "compactor": config.CompactorProgram, "backup": config.CompactorProgram,
}

// TestClusterFile checks that the rendered cluster file matches the values, and that pkg/config accepts it.
func TestClusterFile(t *testing.T) {
	forExamples(t, func(t *testing.T, vals map[string]any, objs objects) {
		cm := get[corev1.ConfigMap](t, objs, "ConfigMap/prod-netsy")
		if len(cm.Data) != 1 {
			t.Fatalf("the ConfigMap holds %v", cm.Data)
		}
		if vals["bucket"] != nil {
			return // the file only overrides defaults; TestProgramsTakeTheirSettings shows that it is taken
		}
		c, err := config.Parse("cluster.jsonc", []byte(cm.Data["cluster.jsonc"]))
		check(t, err)
		if want := vals["cluster"].(map[string]any)["cluster_id"]; c.ClusterID != want {
			t.Errorf("cluster_id is %q, want %q", c.ClusterID, want)
		}
	})
	c, err := config.Parse("cluster.jsonc", []byte(get[corev1.ConfigMap](t, mustRender(t, values(t, chartDir+"/ci/s3-compatible.yaml")), "ConfigMap/prod-netsy").Data["cluster.jsonc"]))
	check(t, err)
	if c.Snapshot.ThresholdRecords != 1<<30 || c.HeartbeatInterval != 250*time.Millisecond || c.Storage.Class != "" || !c.Storage.PathStyle {
		t.Errorf("the cluster file of s3-compatible: %+v", c)
	}
}

// TestSecurity checks that no container has unnecessary privileges.
func TestSecurity(t *testing.T) {
	forExamples(t, func(t *testing.T, _ map[string]any, objs objects) {
		for component, pod := range objs.pods() {
			s := pod.Spec
			p := s.SecurityContext
			switch {
			case s.AutomountServiceAccountToken == nil || *s.AutomountServiceAccountToken:
				t.Errorf("%s: the service account's token is mounted", component)
			case s.HostNetwork || s.HostPID || s.HostIPC:
				t.Errorf("%s: it shares the host's namespaces", component)
			case p == nil || p.RunAsNonRoot == nil || !*p.RunAsNonRoot || p.RunAsUser == nil || *p.RunAsUser == 0 || p.RunAsGroup == nil || *p.RunAsGroup == 0 || p.FSGroup == nil:
				t.Errorf("%s: it may run as root: %+v", component, p)
			case p.SeccompProfile == nil || p.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault:
				t.Errorf("%s: no seccomp profile", component)
			}
			if len(s.InitContainers) != 0 || len(s.Containers) != 1 {
				t.Fatalf("%s: it has other containers", component)
			}
			restricted(t, component, s.Containers[0])
			for _, v := range s.Volumes {
				if v.HostPath != nil {
					t.Errorf("%s: volume %s is the host's", component, v.Name)
				}
			}
		}
	})
}

func restricted(t *testing.T, component string, c corev1.Container) {
	t.Helper()
	s := c.SecurityContext
	no := func(b *bool) bool { return b != nil && !*b }
	yes := func(b *bool) bool { return b != nil && *b }
	switch {
	case s == nil:
		t.Errorf("%s: no security context", component)
	case !no(s.AllowPrivilegeEscalation) || !no(s.Privileged) || !yes(s.ReadOnlyRootFilesystem) || !yes(s.RunAsNonRoot):
		t.Errorf("%s: may do more than it needs: %+v", component, s)
	case s.Capabilities == nil || len(s.Capabilities.Add) > 0 || !slices.Equal(s.Capabilities.Drop, []corev1.Capability{"ALL"}):
		t.Errorf("%s: has capabilities: %+v", component, s.Capabilities)
	case s.SeccompProfile == nil || s.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault:
		t.Errorf("%s: no seccomp profile", component)
	case c.Resources.Requests.Memory().IsZero() || c.Resources.Requests.Cpu().IsZero() || c.Resources.Limits.Memory().IsZero():
		t.Errorf("%s: no resources: %+v", component, c.Resources)
	}
}

// TestSecretsStaySecret checks that credentials are passed only by reference to a Secret.
func TestSecretsStaySecret(t *testing.T) {
	secret := regexp.MustCompile(`(?i)secret|token|password|access_key|credential`)
	forExamples(t, func(t *testing.T, _ map[string]any, objs objects) {
		for key, o := range objs {
			if cm, ok := o.(*corev1.ConfigMap); ok {
				for k, v := range cm.Data {
					if m := secret.FindString(k + v); m != "" {
						t.Errorf("%s holds %q", key, m)
					}
				}
			}
		}
		for component, pod := range objs.pods() {
			for _, e := range pod.Spec.Containers[0].Env {
				isPath := e.Name == "GOOGLE_APPLICATION_CREDENTIALS" || e.Name == "NETSY_CREDENTIALS_DIR"
				if secret.MatchString(e.Name) && !isPath && (e.ValueFrom == nil || e.ValueFrom.SecretKeyRef == nil) {
					t.Errorf("%s: %s isn't from a Secret", component, e.Name)
				}
			}
		}
	})
}

// TestAccessKeyIsMounted checks that the whole Secret is mounted. Otherwise the kubelet doesn't update it in a running
// pod.
func TestAccessKeyIsMounted(t *testing.T) {
	forExamples(t, func(t *testing.T, _ map[string]any, objs objects) {
		for component, pod := range objs.pods() {
			c, env := pod.Spec.Containers[0], map[string]corev1.EnvVar{}
			for _, e := range c.Env {
				env[e.Name] = e
			}
			key := env["AWS_ACCESS_KEY_ID"].ValueFrom
			if key != nil && !slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool {
				v, _ := volume(t, objs, pod.Spec, m.Name)
				return m.MountPath == env["NETSY_CREDENTIALS_DIR"].Value && m.SubPath == "" && v.Secret != nil && v.Secret.SecretName == key.SecretKeyRef.Name
			}) {
				t.Errorf("%s has its access key only in variables", component)
			}
		}
	})
}

// TestEnvironment: each NETSY_ variable is known to the program that gets it, and is given once.
func TestEnvironment(t *testing.T) {
	forExamples(t, func(t *testing.T, _ map[string]any, objs objects) {
		for component, pod := range objs.pods() {
			known := knownVariables(t, programsOf[component])
			seen := map[string]bool{}
			for _, e := range pod.Spec.Containers[0].Env {
				if strings.HasPrefix(e.Name, "NETSY_") && !known[e.Name] {
					t.Errorf("%s: netsy-%s doesn't know %s", component, component, e.Name)
				}
				if seen[e.Name] {
					t.Errorf("%s: %s is given twice", component, e.Name)
				}
				for _, ref := range regexp.MustCompile(`\$\(([A-Z_]+)\)`).FindAllStringSubmatch(e.Value, -1) {
					if !seen[ref[1]] {
						t.Errorf("%s: %s refers to %s, which isn't given before it", component, e.Name, ref[1])
					}
				}
				seen[e.Name] = true
			}
		}
	})
}

// knownVariables returns a program's environment variables, from pkg/config and from its help text.
func knownVariables(t *testing.T, p config.Program) map[string]bool {
	known := map[string]bool{}
	for _, f := range config.Flags(p) {
		for _, name := range envOf(f) {
			known[name] = true
		}
	}
	for _, m := range regexp.MustCompile(`\[\$(NETSY_[A-Z_]+)\]`).FindAllStringSubmatch(mustRun(t, nil, p.String(), "--help"), -1) {
		known[m[1]] = true
	}
	return known
}

func envOf(f any) []string {
	if f, ok := f.(interface{ GetEnvVars() []string }); ok {
		return f.GetEnvVars()
	}
	return nil
}

// sandbox is a directory that stands for a pod's file system.
type sandbox struct {
	dir string
	pod string
	env map[string]string
}

// inSandbox sets up a pod's cluster file, environment and volumes as the kubelet would. [sandbox.issue] adds the
// certificates.
func inSandbox(t *testing.T, objs objects, pod string, spec corev1.PodSpec) *sandbox {
	t.Helper()
	s := &sandbox{dir: t.TempDir(), pod: pod, env: map[string]string{}}
	for _, m := range spec.Containers[0].VolumeMounts {
		s.mount(t, objs, spec, m)
	}
	for _, e := range spec.Containers[0].Env {
		s.env[e.Name] = s.value(t, e)
	}
	return s
}

func (s *sandbox) mount(t *testing.T, objs objects, spec corev1.PodSpec, m corev1.VolumeMount) {
	t.Helper()
	v, claimed := volume(t, objs, spec, m.Name)
	path := filepath.Join(s.dir, m.MountPath)
	writable := v.EmptyDir != nil || claimed
	if m.ReadOnly == writable {
		t.Errorf("%s: mount %s: read-only is %v", s.pod, m.Name, m.ReadOnly)
	}
	if v.ConfigMap != nil && m.SubPath != "" {
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		data, ok := get[corev1.ConfigMap](t, objs, "ConfigMap/"+v.ConfigMap.Name).Data[m.SubPath]
		if !ok {
			t.Fatalf("%s: ConfigMap %s has no %s", s.pod, v.ConfigMap.Name, m.SubPath)
		}
		check(t, os.WriteFile(path, []byte(data), 0o600))
		return
	}
	check(t, os.MkdirAll(path, 0o755))
	if v.Secret != nil && v.Secret.SecretName == "netsy-key" { // the examples' master key, which is the same in each pod
		check(t, os.WriteFile(filepath.Join(path, "master.key"), fmt.Appendf(nil, "%x", sha256.Sum256(nil)), 0o600))
	}
}

// volume resolves a mount's name to a pod volume or a StatefulSet claim.
func volume(t *testing.T, objs objects, spec corev1.PodSpec, name string) (v corev1.Volume, claimed bool) {
	t.Helper()
	if i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == name }); i >= 0 {
		return spec.Volumes[i], false
	}
	for _, c := range get[appsv1.StatefulSet](t, objs, "StatefulSet/prod-netsy").Spec.VolumeClaimTemplates {
		if c.Name == name {
			return corev1.Volume{}, true
		}
	}
	t.Fatalf("%s is mounted, but no volume", name)
	return corev1.Volume{}, false
}

var podFields = map[string]string{"metadata.name": "", "status.podIP": "192.0.2.7"}

func (s *sandbox) value(t *testing.T, e corev1.EnvVar) string {
	t.Helper()
	if e.ValueFrom != nil {
		if e.ValueFrom.FieldRef == nil {
			return "from-a-secret"
		}
		v, ok := podFields[e.ValueFrom.FieldRef.FieldPath]
		if !ok {
			t.Fatalf("%s: unexpected field %s", s.pod, e.ValueFrom.FieldRef.FieldPath)
		}
		if v == "" {
			v = s.pod
		}
		return v
	}
	v := regexp.MustCompile(`\$\([A-Z_]+\)`).ReplaceAllStringFunc(e.Value, func(ref string) string { return s.env[ref[2:len(ref)-1]] })
	for _, own := range []string{"/etc/netsy", "/var/lib/netsy"} {
		if v == own || strings.HasPrefix(v, own+"/") {
			v = filepath.Join(s.dir, v)
		}
	}
	return v
}

func (s *sandbox) environ() (env []string) {
	for k, v := range s.env {
		env = append(env, k+"="+v)
	}
	return env
}

// issue writes the pod's certificate. Its names follow the chart's notes for a Secret, or the volume attributes for the
// CSI driver.
func (s *sandbox) issue(t *testing.T, ca *identity.CA, spec corev1.PodSpec) {
	t.Helper()
	if key := s.env["NETSY_CA_KEY_FILE"]; key != "" {
		check(t, ca.WriteFiles(s.env["NETSY_TRUSTED_CA_FILE"], key, true))
	}
	if cert := s.env["NETSY_CERT_FILE"]; cert != "" {
		pair, err := ca.Issue(identity.IssueRequest{Role: identity.RolePeer, Name: "server", DNS: []string{"localhost"}, Validity: time.Hour})
		check(t, err)
		check(t, pair.WriteFiles(cert, s.env["NETSY_KEY_FILE"], true))
		check(t, os.WriteFile(s.env["NETSY_TRUSTED_CA_FILE"], ca.CertPEM, 0o600))
	}
	i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == "tls" })
	if i < 0 {
		return // a compactor, or a cluster without a CA
	}
	name, id := s.pod, identity.Identity{ClusterID: ca.ClusterID, Role: identity.RolePeer, Name: s.pod}
	hosts := []string{"localhost"}
	if strings.Contains(s.pod, "elector") {
		name, id = "tls", identity.Identity{ClusterID: ca.ClusterID, Role: identity.RoleElector, Name: "prod-netsy-elector"}
	}
	if csi := spec.Volumes[i].CSI; csi != nil {
		name = "tls"
		var err error
		if id, err = identity.Parse(s.expand(csi.VolumeAttributes["csi.cert-manager.io/uri-sans"])); err != nil {
			t.Fatal(err)
		}
		hosts = strings.Split(s.expand(csi.VolumeAttributes["csi.cert-manager.io/dns-names"]), ",")
	}
	if id.ClusterID != ca.ClusterID {
		t.Fatalf("%s gets a certificate of cluster %s", s.pod, id.ClusterID)
	}
	pair, err := ca.Issue(identity.IssueRequest{Role: id.Role, Name: id.Name, DNS: hosts, Validity: time.Hour})
	check(t, err)
	dir := filepath.Join(s.dir, "etc/netsy/tls")
	check(t, pair.WriteFiles(filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key"), true))
	check(t, os.WriteFile(filepath.Join(dir, "ca.crt"), ca.CertPEM, 0o600))
}

func (s *sandbox) expand(text string) string {
	return os.Expand(text, func(name string) string {
		return map[string]string{"POD_NAME": s.pod, "POD_NAMESPACE": namespace}[name]
	})
}

// TestProgramsTakeTheirSettings checks that each program accepts its pod's arguments, environment, files and
// certificate.
func TestProgramsTakeTheirSettings(t *testing.T) {
	forExamples(t, func(t *testing.T, vals map[string]any, objs objects) {
		clusterID := config.DefaultClusterID
		if cluster, ok := vals["cluster"].(map[string]any); ok {
			clusterID = cluster["cluster_id"].(string)
		}
		ca, err := identity.NewCA(clusterID, 2*time.Hour)
		check(t, err)
		pods := objs.pods()
		for component, names := range map[string][]string{
			"node": {"prod-netsy-0", "prod-netsy-62"}, "elector": {"prod-netsy-elector-6b8f9d7c55-x2x4z"}, "compactor": {"prod-netsy-compactor-29381234-7xkzq"},
			"backup": {"prod-netsy-backup-7c9d5b6f44-q8w2n"},
		} {
			pod, ok := pods[component]
			if !ok {
				continue
			}
			for _, name := range names {
				s := inSandbox(t, objs, name, pod.Spec)
				s.issue(t, ca, pod.Spec)
				c := pod.Spec.Containers[0]
				out := mustRun(t, s.environ(), c.Command[0], append(slices.Clone(c.Args), "--validate")...)
				if !strings.Contains(out, "valid") {
					t.Errorf("%s: %s", name, out)
				}
			}
		}
		node := inSandbox(t, objs, "prod-netsy-1", pods["node"].Spec)
		for _, v := range []string{"NETSY_ADVERTISE_CLIENT", "NETSY_ADVERTISE_PEER"} {
			host, _, err := net.SplitHostPort(node.env[v])
			if want := "prod-netsy-1.prod-netsy-nodes.storage.svc.cluster.local"; err != nil || host != want {
				t.Errorf("%s is %q, want host %q", v, node.env[v], want)
			}
		}
	})
}

// TestTheWrongCertificateIsNoticed shows that TestProgramsTakeTheirSettings can fail.
func TestTheWrongCertificateIsNoticed(t *testing.T) {
	objs := mustRender(t, values(t, chartDir+"/ci/cert-manager.yaml"))
	spec := objs.pods()["node"].Spec
	ca, err := identity.NewCA("another", 2*time.Hour)
	check(t, err)
	s := inSandbox(t, objs, "prod-netsy-0", spec)
	i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == "tls" })
	spec.Volumes[i].CSI.VolumeAttributes["csi.cert-manager.io/uri-sans"] = "netsy://another/peer/prod-netsy-0"
	s.issue(t, ca, spec)
	if out, err := command(t, s.environ(), "netsy-node", "--validate").CombinedOutput(); err == nil {
		t.Errorf("another cluster's certificate is taken: %s", out)
	}
}

// TestCertificates checks that the names requested from the CSI driver are those that clients verify.
func TestCertificates(t *testing.T) {
	objs := mustRender(t, values(t, chartDir+"/ci/cert-manager.yaml"))
	for component, want := range map[string][]string{
		"node":    {"netsy://prod/peer/${POD_NAME}", "${POD_NAME}.prod-netsy-nodes.storage.svc.cluster.local,prod-netsy.storage.svc,prod-netsy.storage.svc.cluster.local,localhost"},
		"elector": {"netsy://prod/elector/prod-netsy-elector", "prod-netsy-elector"},
	} {
		spec := objs.pods()[component].Spec
		i := slices.IndexFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == "tls" })
		csi := spec.Volumes[i].CSI
		a := csi.VolumeAttributes
		if csi.Driver != "csi.cert-manager.io" || csi.ReadOnly == nil || !*csi.ReadOnly || a["csi.cert-manager.io/issuer-name"] != "netsy-ca" {
			t.Errorf("%s: %+v", component, csi)
		}
		if got := []string{a["csi.cert-manager.io/uri-sans"], a["csi.cert-manager.io/dns-names"]}; !slices.Equal(got, want) {
			t.Errorf("%s: certificate for %v, want %v", component, got, want)
		}
		if u := a["csi.cert-manager.io/key-usages"]; !strings.Contains(u, "server auth") || !strings.Contains(u, "client auth") {
			t.Errorf("%s: key usages %q", component, u)
		}
		if g := a["csi.cert-manager.io/fs-group"]; g != fmt.Sprint(*spec.SecurityContext.RunAsGroup) {
			t.Errorf("%s: its files belong to group %s", component, g)
		}
	}
}

// TestProbes requests each probe's path from a running program, and checks that its port matches the program's setting.
func TestProbes(t *testing.T) {
	objs := mustRender(t, values(t, chartDir+"/ci/s3-irsa.yaml"))
	for _, component := range []string{"node", "elector"} {
		spec := objs.pods()[component].Spec
		c := spec.Containers[0]
		ports := map[string]string{}
		for _, p := range c.Ports {
			ports[p.Name] = fmt.Sprintf(":%d", p.ContainerPort)
		}
		for _, e := range c.Env {
			if name, ok := strings.CutPrefix(e.Name, "NETSY_BIND_"); ok {
				if p := ports[strings.ToLower(name)]; p != e.Value {
					t.Errorf("%s binds %s to %s, its container port is %q", component, name, e.Value, p)
				}
				delete(ports, strings.ToLower(name))
			}
		}
		if len(ports) > 0 {
			t.Errorf("%s: nothing listens on %v", component, ports)
		}
		s := inSandbox(t, objs, map[string]string{"node": "prod-netsy-0", "elector": "prod-netsy-elector-a"}[component], spec)
		ca, err := identity.NewCA("prod", 2*time.Hour)
		check(t, err)
		s.issue(t, ca, spec)
		bucket := t.TempDir()
		cluster := fmt.Sprintf(`{"cluster_id": "prod", "storage": {"provider": "file", "bucket_name": %q}}`, bucket)
		check(t, os.WriteFile(s.env["NETSY_CONFIG"], []byte(cluster), 0o600))
		health := testutil.FreeAddr(t)
		for _, v := range []string{"CLIENT", "PEER", "ELECTION"} {
			s.env["NETSY_BIND_"+v] = testutil.FreeAddr(t)
			s.env["NETSY_ADVERTISE_"+v] = s.env["NETSY_BIND_"+v]
		}
		s.env["NETSY_BIND_HEALTH"] = health
		stop := start(t, s.environ(), c.Command[0])
		for name, want := range map[string]struct {
			probe *corev1.Probe
			path  string
		}{"startup": {c.StartupProbe, "/healthz"}, "liveness": {c.LivenessProbe, "/healthz"}, "readiness": {c.ReadinessProbe, "/readyz?exclude=storage_away"}} {
			get := want.probe.HTTPGet
			if get == nil || get.Path != want.path || get.Port.String() != "health" || get.Scheme != "" {
				t.Errorf("%s: %s probe %+v", component, name, want.probe)
				continue
			}
			status := http.StatusOK
			if component == "node" && name == "readiness" {
				status = http.StatusServiceUnavailable // there is no elector
			}
			await(t, "http://"+health+get.Path, status)
		}
		stop()
	}
}

// start runs a program until the returned function stops it, which must succeed.
func start(t *testing.T, env []string, program string, args ...string) (stop func()) {
	t.Helper()
	var out strings.Builder
	cmd := command(t, env, program, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, cmd.Start())
	stopped := false
	t.Cleanup(func() {
		if !stopped {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
			t.Logf("%s: %s", program, out.String())
		}
	})
	return func() {
		stopped = true
		check(t, cmd.Process.Signal(syscall.SIGTERM))
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v\n%s", program, err, out.String())
		}
	}
}

// await returns once a URL answers with a status.
func await(t *testing.T, url string, status int) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; {
		resp, err := http.Get(url) //nolint:gosec // our own
		if err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
			if resp.StatusCode == status {
				return
			}
			err = fmt.Errorf("it answers %d", resp.StatusCode)
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s doesn't answer %d: %v", url, status, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// TestStop checks that the termination grace period exceeds a node's longest shutdown.
func TestStop(t *testing.T) {
	bound := int64(stoptime.Node(t).Seconds())
	forExamples(t, func(t *testing.T, _ map[string]any, objs objects) {
		s := objs.pods()["node"].Spec
		var sleep int64
		if l := s.Containers[0].Lifecycle; l != nil {
			sleep = l.PreStop.Sleep.Seconds
		}
		if left := *s.TerminationGracePeriodSeconds - sleep; left < bound+5 {
			t.Errorf("a node has %d s to stop, and needs up to %d s and something for its elector and disk", left, bound)
		}
	})
}

// cluster-autoscaler may evict every pod, except a node with an emptyDir that has a loss window or no disruption budget.
func TestAutoscalerMayEvict(t *testing.T) {
	const annotation = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
	for settings, want := range map[string]string{
		`{backup: {bucket: "s3://my-copy/prod"}}`:                       "",
		`{nodes: {replicas: 1, persistence: {enabled: true}}}`:          "",
		`{nodes: {replicas: 1}}`:                                        "",
		`{nodes: {replicas: 1}, cluster: {durability: {window: 5s}}}`:   "node/data",
		`{nodes: {podDisruptionBudget: {enabled: false}}}`:              "node/data",
		`{nodes: {podAnnotations: {` + annotation + `: netsyctl-tmp}}}`: "node/data",
	} {
		blocking := ""
		for component, pod := range mustRender(t, values(t, chartDir+"/ci/bucket-only.yaml", `{nodes: {persistence: {enabled: false}}}`, settings)).pods() {
			for _, v := range pod.Spec.Volumes {
				if v.EmptyDir != nil && !slices.Contains(strings.Split(pod.Annotations[annotation], ","), v.Name) {
					blocking += component + "/" + v.Name
				}
			}
		}
		if blocking != want {
			t.Errorf("%s: the blocking volumes are %q, want %q", settings, blocking, want)
		}
	}
}

// A changed template would make Kubernetes stop the remaining pods together with the removed one.
func TestScalingKeepsThePods(t *testing.T) {
	template := func(replicas int) string {
		settings := fmt.Sprintf(`{nodes: {replicas: %d}}`, replicas)
		pod := mustRender(t, values(t, chartDir+"/ci/bucket-only.yaml", settings)).pods()["node"]
		return pod.String()
	}
	for _, replicas := range []int{1, 2, 5} {
		testutil.Equal(t, fmt.Sprintf("the template of %d nodes", replicas), template(replicas), template(3))
	}
}

// TestTogether checks that the objects are consistent with each other.
func TestTogether(t *testing.T) {
	forExamples(t, func(t *testing.T, _ map[string]any, objs objects) {
		sts := get[appsv1.StatefulSet](t, objs, "StatefulSet/prod-netsy")
		headless := get[corev1.Service](t, objs, "Service/"+sts.Spec.ServiceName)
		if headless.Spec.ClusterIP != "None" || !headless.Spec.PublishNotReadyAddresses {
			t.Errorf("nodes can't find each other before they are ready: %+v", headless.Spec)
		}
		if sts.Spec.PodManagementPolicy != appsv1.ParallelPodManagement {
			t.Error("after an outage the first node would wait for the others, which wait for it")
		}
		if sts.Spec.MinReadySeconds == 0 {
			t.Error("a rolling restart doesn't wait for voters")
		}
		for component, pod := range objs.pods() {
			if pod.Annotations["checksum/cluster-file"] == "" {
				t.Errorf("%s doesn't notice a new cluster file", component)
			}
			if single := component == "compactor" || component == "backup"; !single && (len(pod.Spec.TopologySpreadConstraints) != 1 || pod.Spec.Affinity == nil || pod.Spec.Affinity.PodAntiAffinity == nil) {
				t.Errorf("%s isn't spread", component)
			}
			for _, c := range pod.Spec.TopologySpreadConstraints {
				selects(t, component+"'s spread", c.LabelSelector, component, objs)
			}
		}
		selects(t, "the StatefulSet", sts.Spec.Selector, "node", objs)
		for key, o := range objs {
			switch o := o.(type) {
			case *corev1.Service:
				selects(t, key, &metav1.LabelSelector{MatchLabels: o.Spec.Selector}, "node", objs)
				for _, p := range o.Spec.Ports {
					if !slices.ContainsFunc(sts.Spec.Template.Spec.Containers[0].Ports, func(c corev1.ContainerPort) bool {
						return c.Name == p.TargetPort.String() && c.ContainerPort == p.Port
					}) {
						t.Errorf("%s: port %s is none of the node's", key, p.Name)
					}
				}
			case *policyv1.PodDisruptionBudget:
				component := "node"
				if strings.HasSuffix(o.Name, "-elector") {
					component = "elector"
				}
				selects(t, key, o.Spec.Selector, component, objs)
			case *networkingv1.NetworkPolicy:
				component := "node"
				for _, c := range []string{"elector", "compactor"} {
					if strings.HasSuffix(o.Name, "-"+c) {
						component = c
					}
				}
				selects(t, key, &o.Spec.PodSelector, component, objs)
			case *batchv1.CronJob:
				spec := o.Spec.JobTemplate.Spec.Template.Spec
				if o.Spec.ConcurrencyPolicy != batchv1.ForbidConcurrent || spec.RestartPolicy != corev1.RestartPolicyNever || !slices.Contains(spec.Containers[0].Args, "--once") {
					t.Errorf("the compactor's job: %+v", o.Spec)
				}
			}
		}
		_, single := objs["PodDisruptionBudget/prod-netsy"]
		if replicas := *sts.Spec.Replicas; single != (replicas > 1) {
			t.Errorf("%d nodes, disruption budget: %v", replicas, single)
		}
	})
}

// selects checks that a selector matches exactly the pods of one component.
func selects(t *testing.T, what string, s *metav1.LabelSelector, component string, objs objects) {
	t.Helper()
	selector, err := metav1.LabelSelectorAsSelector(s)
	check(t, err)
	for c, pod := range objs.pods() {
		if got := selector.Matches(labelSet(pod.Labels)); got != (c == component) {
			t.Errorf("%s takes pods of %s: %v", what, c, got)
		}
	}
}

type labelSet map[string]string

func (l labelSet) Has(k string) bool              { _, ok := l[k]; return ok }
func (l labelSet) Get(k string) string            { return l[k] }
func (l labelSet) Lookup(k string) (string, bool) { v, ok := l[k]; return v, ok }

// TestDisks checks that by default a node's data outlives its pod, a scale-down and the release.
func TestDisks(t *testing.T) {
	for settings, claimed := range map[string]bool{`{}`: true, `{nodes: {persistence: {enabled: false}}}`: false} {
		sts := get[appsv1.StatefulSet](t, mustRender(t, values(t, chartDir+"/ci/bucket-only.yaml", settings)), "StatefulSet/prod-netsy")
		i := slices.IndexFunc(sts.Spec.Template.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == "data" })
		if claimed != (i < 0) || claimed != (len(sts.Spec.VolumeClaimTemplates) == 1) {
			t.Errorf("%s: data is a claim: %v", settings, i < 0)
		}
		const retain = appsv1.RetainPersistentVolumeClaimRetentionPolicyType
		if p := sts.Spec.PersistentVolumeClaimRetentionPolicy; claimed && (p == nil || p.WhenScaled != retain || p.WhenDeleted != retain) {
			t.Errorf("%s: claims: %+v", settings, p)
		}
	}
}

// Pods that die together take their emptyDirs with them, so a quorum of those must acknowledge nothing.
func TestEmptyDirsWaitForTheBucket(t *testing.T) {
	const emptyDirs = `{nodes: {persistence: {enabled: false}}}`
	example := chartDir + "/ci/s3-irsa.yaml"
	for _, c := range []struct {
		disks, cluster string
		want           int
	}{
		{`{}`, `{}`, config.QuorumMajority},
		{emptyDirs, `{}`, 0},
		{emptyDirs, `{cluster: {replication: {quorum: 0}}}`, 0},
	} {
		cm := get[corev1.ConfigMap](t, mustRender(t, values(t, example, c.disks, c.cluster)), "ConfigMap/prod-netsy")
		file, err := config.Parse("cluster.jsonc", []byte(cm.Data["cluster.jsonc"]))
		check(t, err)
		testutil.Equal(t, c.disks+c.cluster+": the quorum", file.Replication.Quorum, c.want)
	}
	_, err := render(t, release, values(t, example, emptyDirs, `{cluster: {replication: {quorum: 1}}}`))
	if err == nil || !strings.Contains(err.Error(), "a quorum of emptyDirs") {
		t.Errorf("an explicit quorum of emptyDirs: got %v, want a refusal", err)
	}
}
