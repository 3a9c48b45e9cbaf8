//go:build linux

package packaging

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// cloudConfig holds the cloud-config fields that the examples use.
type cloudConfig struct {
	WriteFiles []struct {
		Path        string `yaml:"path"`
		Permissions string `yaml:"permissions"`
		Content     string `yaml:"content"`
	} `yaml:"write_files"`
	RunCmd []string `yaml:"runcmd"`
}

func (c *cloudConfig) file(t *testing.T, path string) string {
	t.Helper()
	for _, f := range c.WriteFiles {
		if f.Path == path {
			return f.Content
		}
	}
	t.Fatalf("writes no %s", path)
	return ""
}

func examples(t *testing.T) map[string]*cloudConfig {
	t.Helper()
	names, err := filepath.Glob("../../../deploy/cloud-init/*.yaml")
	if err != nil || len(names) != 3 {
		t.Fatalf("examples: %v (%v)", names, err)
	}
	all := map[string]*cloudConfig{}
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		// AWS takes 16 KB of user data.
		if !bytes.HasPrefix(b, []byte("#cloud-config\n")) || len(b) > 16<<10 {
			t.Errorf("%s is no cloud-config, or too long (%d bytes)", name, len(b))
		}
		d := yaml.NewDecoder(bytes.NewReader(b))
		d.KnownFields(true)
		c := &cloudConfig{}
		if err := d.Decode(c); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		all[filepath.Base(name)] = c
	}
	return all
}

// The scripts and units are correct, and the last command starts the node.
func TestCloudConfigContent(t *testing.T) {
	for name, c := range examples(t) {
		if last := c.RunCmd[len(c.RunCmd)-1]; !strings.HasPrefix(last, "systemctl enable --now --no-block netsy-node.service") {
			t.Errorf("%s ends with %s", name, last)
		}
		output(t, "sh", "-nc", strings.Join(c.RunCmd, "\n"))
		for _, f := range c.WriteFiles {
			if strings.HasPrefix(f.Content, "#!") != (f.Permissions == "0755") {
				t.Errorf("%s: %s has mode %s", name, f.Path, f.Permissions)
			}
			if strings.HasPrefix(f.Content, "#!") {
				script := filepath.Join(t.TempDir(), "script")
				write(t, script, f.Content, 0o755)
				output(t, "sh", "-n", script)
			}
		}
	}
	tools.Path(t, "systemd-analyze")
	root, c := machine(t), examples(t)[awsGroup]
	const script, units = "/usr/local/lib/netsy/lifecycle", "/etc/systemd/system/"
	write(t, root+script, c.file(t, script), 0o755)
	for _, unit := range []string{"netsy-join.service", "netsy-leave.service"} {
		write(t, root+units+unit, c.file(t, units+unit), 0o644)
		out := output(t, "systemd-analyze", "--root="+root, "verify", "--man=no", unit)
		if strings.Contains(out, "netsy-") {
			t.Errorf("%s: %s", unit, out)
		}
	}
}

const (
	awsGroup = "aws-auto-scaling-group.yaml"
	gcpGroup = "gcp-instance-group.yaml"
)

// withMasterKey requires an example's settings to name the master key, and replaces its path with that of a new key.
func withMasterKey(t *testing.T, settings string) string {
	t.Helper()
	const shown = "/etc/netsy/master.key"
	if !strings.Contains(settings, shown) {
		t.Errorf("want the master key %s in:\n%s", shown, settings)
	}
	key := filepath.Join(t.TempDir(), "master.key")
	output(t, built(t).root+"/usr/bin/netsyctl", "encryption", "generate", key)
	return strings.ReplaceAll(settings, shown, key)
}

// The clouds' groups need no cluster file and no certificate, and ask the probe that is made for them.
func TestGroupsRunTheOneCommand(t *testing.T) {
	for _, name := range []string{awsGroup, gcpGroup} {
		settings, err := decodeEnv(withMasterKey(t, examples(t)[name].file(t, "/etc/netsy/node.env")))
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(built(t).root+"/usr/bin/netsy-node", "--validate")
		cmd.Env = []string{"NETSY_DATA_DIR=" + t.TempDir()}
		for _, s := range settings {
			cmd.Env = append(cmd.Env, s.name+"="+s.value)
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
		if text, err := os.ReadFile("../../../deploy/cloud-init/" + name); err != nil || !bytes.Contains(text, []byte("-path /keepz ")) {
			t.Errorf("%s has no health check of /keepz (%v)", name, err)
		}
	}
}

// The settings of own-ca.yaml are valid once its placeholders and certificates are filled in.
func TestOwnCA(t *testing.T) {
	c, dir := examples(t)["own-ca.yaml"], t.TempDir()
	issue(t, newCA(t, "prod"), "peer", "vm-7", dir, "node")
	write(t, dir+"/cluster.jsonc", withMasterKey(t, c.file(t, "/etc/netsy/cluster.jsonc")), 0o644)
	content := strings.NewReplacer("{{ node_id }}", "vm-7", "{{ dns_name }}", "vm-7.internal").Replace(c.file(t, "/etc/netsy/node.env"))
	all, err := decodeEnv(content)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(built(t).root+"/usr/bin/netsy-node", "--validate")
	cmd.Env = []string{"NETSY_CONFIG=" + dir + "/cluster.jsonc", "NETSY_TLS_CA=" + dir + "/ca.crt", "NETSY_TLS_CERT=" + dir + "/node.crt", "NETSY_TLS_KEY=" + dir + "/node.key"}
	for _, s := range all {
		cmd.Env = append(cmd.Env, s.name+"="+s.value)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
