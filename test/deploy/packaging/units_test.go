//go:build linux

package packaging

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/internal/stoptime"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const unitDir = "/usr/lib/systemd/system/"

var services = []string{"netsy-node.service", "netsy-elector.service", "netsy-compactor.service", "netsy-backup.service", "netsy-follower.service"}

// exposure is the highest accepted score of systemd-analyze security (10 is the worst). The units score 1.1, for their
// access to the network, the root directory and /proc.
const exposure = "11" // in tenths

// machine returns a root directory with the package installed and the targets that any system has.
func machine(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	p, err := readDeb(built(t).deb)
	if err == nil {
		err = p.install(root)
	}
	if err != nil {
		t.Fatal(err)
	}
	targets, err := filepath.Glob("/lib/systemd/system/*.target")
	if err != nil || len(targets) == 0 {
		t.Fatalf("this system has no targets (%v)", err)
	}
	for _, from := range targets {
		b, err := os.ReadFile(from)
		if err != nil {
			continue // a link to one that isn't installed
		}
		write(t, root+unitDir+filepath.Base(from), string(b), 0o644)
	}
	return root
}

func TestUnitsAreCorrect(t *testing.T) {
	tools.Path(t, "systemd-analyze")
	root := machine(t)
	for _, u := range append(slices.Clone(services), "netsy-compactor.timer", "netsy-node.socket", "netsy.target") {
		out := output(t, "systemd-analyze", "--root="+root, "verify", "--man=no", u)
		for line := range strings.Lines(out) {
			if strings.Contains(line, "netsy") { // ignore findings about the system's units
				t.Errorf("%s: %s", u, line)
			}
		}
	}
}

func TestUnitsAreConfined(t *testing.T) {
	tools.Path(t, "systemd-analyze")
	root := machine(t)
	for _, u := range services {
		output(t, "systemd-analyze", "--root="+root, "security", "--offline=true", "--no-pager", "--threshold="+exposure, u)
	}
}

// sysusers and tmpfiles are run on an empty machine.
func TestUserAndDirectories(t *testing.T) {
	tools.Path(t, "systemd-sysusers")
	tools.Path(t, "systemd-tmpfiles")
	if os.Getuid() != 0 {
		tools.Unable(t, "only root can create users and change owners")
	}
	root := machine(t)
	write(t, root+"/etc/netsy/tls/node.key", "a key", 0o666)
	output(t, "systemd-sysusers", "--root="+root, "netsy.conf")
	output(t, "systemd-tmpfiles", "--root="+root, "--create", "netsy.conf")
	passwd, err := os.ReadFile(root + "/etc/passwd")
	if err != nil || !strings.Contains(string(passwd), ":/var/lib/netsy:/usr/sbin/nologin") || !strings.HasPrefix(string(passwd), "netsy:") {
		t.Errorf("users: %s (%v)", passwd, err)
	}
	gid := groupOf(t, root, "netsy")
	for _, path := range []string{"/etc/netsy/tls", "/etc/netsy/tls/node.key"} {
		var st syscall.Stat_t
		if err := syscall.Stat(root+path, &st); err != nil || int(st.Gid) != gid || st.Uid != 0 {
			t.Errorf("%s is %d:%d's (%v), want 0:%d", path, st.Uid, st.Gid, err, gid)
		}
	}
	for path, mode := range map[string]os.FileMode{"/etc/netsy": 0o755, "/etc/netsy/tls": 0o750, "/etc/netsy/tls/node.key": 0o640} {
		i, err := os.Stat(root + path)
		if err != nil || i.Mode().Perm() != mode {
			t.Errorf("%s: %v (%v), want %o", path, i.Mode(), err, mode)
		}
	}
}

func groupOf(t *testing.T, root, name string) int {
	t.Helper()
	b, err := os.ReadFile(root + "/etc/group")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		if f := strings.Split(strings.TrimSpace(line), ":"); len(f) == 4 && f[0] == name {
			gid, err := strconv.Atoi(f[2])
			if err != nil {
				t.Fatal(err)
			}
			return gid
		}
	}
	t.Fatalf("no group %s", name)
	return 0
}

// A node bounds its own stop; systemd must not cut it short.
func TestStopIsNotCutShort(t *testing.T) {
	own := stoptime.Node(t)
	u := unit(t, "netsy-node.service")
	seconds, err := strconv.Atoi(u.one("Service", "TimeoutStopSec"))
	if limit := time.Duration(seconds) * time.Second; err != nil || limit < own+30*time.Second {
		t.Errorf("TimeoutStopSec is %v (%v), want %v, and 30 s for the elector and the database", limit, err, own)
	}
	for page, want := range map[string]string{
		"start/guarantees.md":   fmt.Sprintf("A stopping node retries for %d s", stoptime.Trying(t)/time.Second),
		"internals/promises.md": fmt.Sprintf("A stopping node retries for %d s", stoptime.Trying(t)/time.Second),
		"operate/machines.md":   fmt.Sprintf("systemd waits %d s", seconds),
	} {
		if text, err := os.ReadFile("../../../docs/" + page); !strings.Contains(string(text), want) {
			t.Errorf("docs/%s doesn't say %q (%v)", page, want, err)
		}
	}
	for _, name := range services {
		u := unit(t, name)
		if u.one("Service", "KillSignal") != "SIGTERM" || u.one("Service", "KillMode") != "mixed" {
			t.Errorf("%s isn't stopped by one SIGTERM to its process", name)
		}
		// Stopping is in reverse order: the network goes last.
		if !slices.Contains(strings.Fields(u.one("Unit", "After")), "network-online.target") {
			t.Errorf("%s isn't ordered after the network", name)
		}
	}
}

// Failed services restart without limit, except the compactor.
func TestRestarts(t *testing.T) {
	for _, name := range services[:2] {
		u := unit(t, name)
		if u.one("Service", "Restart") != "on-failure" || u.one("Service", "RestartSec") == "" || u.one("Unit", "StartLimitIntervalSec") != "0" {
			t.Errorf("%s gives up", name)
		}
	}
	if u := unit(t, "netsy-compactor.service"); len(u["Service"]["Restart"]) != 0 || u.one("Service", "Type") != "oneshot" || u.one("Service", "ExecStart") != "/usr/bin/netsy-compactor --once" {
		t.Errorf("the compactor is to make one pass")
	}
	follower := unit(t, "netsy-follower.service")
	for name, want := range map[string]string{"Type": "simple", "Restart": "on-failure", "RestartPreventExitStatus": "78"} {
		if got := follower.one("Service", name); got != want {
			t.Errorf("the follower has %s=%s, want %s: a cutover or a refusal must end it", name, got, want)
		}
	}
}

// unitFile is a unit's settings, by section and name, in order.
type unitFile map[string]map[string][]string

func unit(t *testing.T, name string) unitFile {
	t.Helper()
	u, err := readUnit(filepath.Join("../../../systemd", name))
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func readUnit(name string) (unitFile, error) {
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	u, section := unitFile{}, ""
	for line := range strings.Lines(string(b)) {
		line = strings.TrimSpace(line)
		switch k, v, ok := strings.Cut(line, "="); {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			section = strings.Trim(line, "[]")
			u[section] = map[string][]string{}
		case ok:
			u[section][k] = append(u[section][k], v)
		}
	}
	return u, nil
}

func (u unitFile) one(section, name string) string {
	if v := u[section][name]; len(v) == 1 {
		return v[0]
	}
	return ""
}

// A role may wait for its bucket or key without limit, and systemd would not start the node meanwhile.
func TestNodeWaitsForNoOtherRole(t *testing.T) {
	for after := range strings.FieldsSeq(unit(t, "netsy-node.service").one("Unit", "After")) {
		if slices.Contains(services, after) {
			t.Errorf("the node is ordered after %s, want it to start independently", after)
		}
	}
}

// After a renewal by root, a service would otherwise fail at its next start, on every machine alike.
func TestEachStartMakesKeysReadable(t *testing.T) {
	for _, name := range services {
		if got, want := unit(t, name).one("Service", "ExecStartPre"), "-+systemd-tmpfiles --create netsy.conf"; got != want {
			t.Errorf("%s has ExecStartPre=%s, want %s", name, got, want)
		}
	}
}
