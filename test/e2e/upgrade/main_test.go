//go:build linux

package upgrade

import (
	"flag"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// version identifies the commit whose binaries a process runs.
type version string

const (
	first   version = "b69de55" // the first release
	second  version = "a438b3d" // the last release without cluster move, and with the old data directory layout
	third   version = "d3e319c" // the first release with --bucket
	fourth  version = "7a3d474" // the last release without reserved revisions
	fifth   version = "bd6335c" // the last release without compressed values and recorded settings
	sixth   version = "25c0132" // the last release whose copiers take no turns
	seventh version = "73ba625" // the last release without cutovers and hazards
	eighth  version = "7193a10" // the last release whose nodes don't stand by
	ninth   version = "a7efa5c" // the last release whose standby disks lack last_loaded
	tenth   version = "b1cd761" // the last release without a journal, and with signed tokens
	latest  version = "fe7f696" // the latest release
	now     version = "this version"
)

// programs is where build.sh leaves the binaries of earlier versions.
const programs = "../../../bin/"

func TestMain(m *testing.M) {
	flag.Parse()
	if skip() != "" { // nothing need be built
		os.Exit(m.Run())
	}
	if out, err := exec.Command("./build.sh").CombinedOutput(); err != nil {
		log.Fatalf("build.sh: %v\n%s", err, out)
	}
	// A build in the middle of a test would keep its stopped nodes down until their clients time out.
	for _, program := range []string{"netsy-node", "netsy-elector", "netsy-compactor", "netsyctl"} {
		if _, err := tools.Find(program); err != nil {
			log.Fatal(err)
		}
	}
	os.Exit(proc.Main(m))
}

var (
	// compatible are the releases whose nodes can run beside this version's.
	compatible = []version{latest}
	tooOld     = []version{tenth, ninth, eighth, seventh, sixth, fifth, fourth, third, second, first}
	releases   = slices.Concat(compatible, tooOld)
)

// fromEach runs a test once for each of the releases.
func fromEach(t *testing.T, releases []version, test func(t *testing.T, old version)) {
	t.Parallel()
	for _, old := range releases {
		t.Run(string(old), func(t *testing.T) {
			t.Parallel()
			test(t, old)
		})
	}
}

// skip returns the reason to skip the tests, or "".
func skip() string {
	if testing.Short() {
		return "-short has no upgrade"
	}
	return ""
}

// binary returns the executable of a program at version v.
func (v version) binary(t testing.TB, program string) string {
	t.Helper()
	if v == now {
		return tools.Path(t, program)
	}
	path, err := filepath.Abs(filepath.Join(programs, string(v), program))
	if err != nil {
		t.Fatal(err)
	}
	return path
}
