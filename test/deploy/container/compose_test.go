package container

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/test/internal/stoptime"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const composeFile = root + "/deploy/compose/compose.yaml"

// project holds the fields of a compose file that the tests check.
type project struct {
	Services map[string]service
	Configs  map[string]struct{ File string }
}

type service struct {
	Image, User         string
	Entrypoint, Command []string
	Environment         map[string]string
	Privileged          bool
	ReadOnly            bool                                  `json:"read_only"`
	CapDrop             []string                              `json:"cap_drop"`
	StopGracePeriod     string                                `json:"stop_grace_period"`
	DependsOn           map[string]struct{ Condition string } `json:"depends_on"`
	Configs, Volumes    []mount
}

type mount struct {
	Source, Target string
	ReadOnly       bool `json:"read_only"`
}

// composeProject has Docker Compose validate and resolve the file.
func composeProject(t *testing.T) (p project) {
	t.Helper()
	cmd := exec.Command(tools.Path(t, "docker-compose"), "--file", composeFile, "config", "--format", "json")
	cmd.Env, cmd.Stderr = []string{"HOME=" + t.TempDir()}, os.Stderr
	out, err := cmd.Output()
	check(t, err)
	check(t, json.Unmarshal(out, &p))
	return p
}

// TestCompose runs the init service's script, and validates each program's settings against its output.
func TestCompose(t *testing.T) {
	p := composeProject(t)
	dir := t.TempDir()
	local := func(path string) string { return filepath.Join(dir, path) }
	for _, d := range []string{"certs", "node-1", "node-2", "node-3"} {
		check(t, os.Mkdir(local(d), 0o755))
	}
	initService := p.Services["init"]
	if !slices.Equal(initService.Entrypoint, []string{"sh", "-euc"}) || len(initService.Command) != 1 {
		t.Fatalf("init runs %v %v", initService.Entrypoint, initService.Command)
	}
	// Adapt the script to run outside its container.
	script := strings.ReplaceAll(initService.Command[0], "$$", "$")
	if chown := "chown -R 65532:65532 /certs /node-1 /node-2 /node-3"; !strings.Contains(script, chown) {
		t.Fatalf("init doesn't give its directories away:\n%s", script)
	}
	script = strings.ReplaceAll(strings.ReplaceAll(script, "chown -R", ": chown -R"), "/certs", local("certs"))
	for range 2 { // a second start changes nothing
		cmd := exec.Command("sh", "-euc", script)
		cmd.Env = []string{"PATH=" + tools.Dir(t, "netsyctl") + ":/usr/bin:/bin"}
		before, _ := os.ReadFile(local("certs/ca.crt"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("init: %v\n%s", err, out)
		}
		after, err := os.ReadFile(local("certs/ca.crt"))
		check(t, err)
		if before != nil && string(before) != string(after) {
			t.Error("init makes another CA where there is one")
		}
	}
	for name, c := range p.Configs {
		if c.File == "" { // Compose checks this only when it creates a container
			t.Fatalf("the config %s must be a file, because the services are read-only", name)
		}
	}
	check(t, os.Symlink(p.Configs["cluster"].File, local("cluster.jsonc")))

	ran := 0
	for name, s := range p.Services {
		if s.Image != "netsy:local" {
			continue
		}
		ran++
		t.Run(name, func(t *testing.T) { validateService(t, name, s, local) })
	}
	if ran != 4 {
		t.Errorf("%d services run Netsy", ran)
	}
}

func validateService(t *testing.T, name string, s service, local func(string) string) {
	var env []string
	help := mustRun(t, nil, s.Command[0], "--help")
	for k, v := range s.Environment {
		if strings.HasPrefix(k, "NETSY_") && !strings.Contains(help, "[$"+k+"]") {
			t.Errorf("%s doesn't know %s", s.Command[0], k)
		}
		env = append(env, k+"="+strings.NewReplacer("/etc/netsy/", local("")+"/", "/certs", local("certs")).Replace(v))
	}
	mustRun(t, env, s.Command[0], append(slices.Clone(s.Command[1:]), "--validate")...)

	if !s.ReadOnly || !slices.Equal(s.CapDrop, []string{"ALL"}) || s.Privileged || s.User != "" {
		t.Errorf("it may do more than it needs")
	}
	if len(s.Configs) != 1 || s.Configs[0].Target != "/etc/netsy/cluster.jsonc" {
		t.Errorf("its cluster file: %+v", s.Configs)
	}
	if s.DependsOn["init"].Condition != "service_completed_successfully" {
		t.Errorf("it doesn't wait for its certificates")
	}
	if s.Command[0] != "netsy-node" {
		return
	}
	for _, v := range []string{"NETSY_NODE_ID", "NETSY_ADVERTISE_CLIENT", "NETSY_ADVERTISE_PEER", "NETSY_ADVERTISE_ELECTION"} {
		if host, _, _ := strings.Cut(s.Environment[v], ":"); host != name {
			t.Errorf("%s is %q", v, s.Environment[v])
		}
	}
	if !slices.ContainsFunc(s.Volumes, func(v mount) bool {
		return v.Source == name && v.Target == "/var/lib/netsy" && !v.ReadOnly
	}) {
		t.Errorf("its data isn't in its volume")
	}
	if grace, _ := time.ParseDuration(s.StopGracePeriod); grace < stoptime.Node(t) {
		t.Errorf("it isn't given time to stop")
	}
}

// TestComposeAgrees checks that the cluster file and the keys match the S3 server.
func TestComposeAgrees(t *testing.T) {
	p := composeProject(t)
	c, err := config.Load(p.Configs["cluster"].File)
	check(t, err)
	s3 := p.Services["s3"]
	if c.Storage.Endpoint != "http://s3:7070" || !strings.Contains(s3.Command[0], "--port :7070") ||
		!strings.Contains(s3.Command[0], "/objects/"+c.Storage.BucketName+" ") || !strings.Contains(s3.Command[0], "--region "+c.Storage.Region+" ") {
		t.Errorf("the server runs %q, the cluster file says %+v", s3.Command, c.Storage)
	}
	for name, s := range p.Services {
		if id := s.Environment["AWS_ACCESS_KEY_ID"]; id != "" && (id != s3.Environment["ROOT_ACCESS_KEY_ID"] || s.Environment["AWS_SECRET_ACCESS_KEY"] != s3.Environment["ROOT_SECRET_ACCESS_KEY"]) {
			t.Errorf("%s has other keys than the server", name)
		}
	}
}

// mustRun runs one of Netsy's programs, with no other environment than env, and returns what it prints.
func mustRun(t *testing.T, env []string, program string, args ...string) string {
	t.Helper()
	cmd := exec.Command(tools.Path(t, program), args...)
	cmd.Env = append([]string{}, env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s\nenvironment: %q", cmd, err, out, env)
	}
	return string(out)
}
