//go:build linux

package kubeadm

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

var (
	out    = flag.String("out", "", "run TestConformance, and keep its results in this `directory`")
	runs   = flag.String("runs", "netsy,kills,etcd", "the runs to continue")
	budget = flag.Duration("budget", 12*time.Hour, "begin no further part after this long")
	procs  = flag.Int("procs", 6, "the number of conformance tests that run at once")
	part   = flag.Int("part", 100, "the number of tests after which results are saved")
	again  = flag.Bool("again", false, "repeat the tests that have failed. The summary still lists them")
)

// TestConformance runs those of Kubernetes' conformance tests that have no result in -out yet. See results.due.
func TestConformance(t *testing.T) {
	if *out == "" {
		t.Skip("make conformance runs it")
	}
	deadline := time.Now().Add(*budget)
	all := conformanceTests(t)
	var chosen []run
	for name := range strings.SplitSeq(*runs, ",") {
		run := run(name)
		if !slices.Contains(allRuns, run) {
			t.Fatalf("-runs has %q, want some of %v", run, allRuns)
		}
		chosen = append(chosen, run)
		r := readResults(t, all)
		tests := r.with(run, untried)
		if *again {
			tests = append(r.with(run, failed), tests...)
		}
		if len(tests) > 0 && time.Now().Before(deadline) {
			t.Run(name, func(t *testing.T) { runConformance(t, run, tests, deadline) })
		}
	}
	r := readResults(t, all)
	t.Logf("The results in %s, including those of earlier builds. Delete it to begin anew.\n%s", *out, r.summary())
	for _, problem := range r.problems(chosen) {
		t.Error(problem)
	}
}

// conformanceTests returns the tests' names: first the core's, and last the serial ones, which would hold up each part.
func conformanceTests(t *testing.T) (names []string) {
	report := filepath.Join(t.TempDir(), "report.json")
	list := exec.Command(tools.Path(t, "e2e.test"),
		"--ginkgo.dry-run", "--ginkgo.label-filter=Conformance", "--ginkgo.json-report="+report)
	if out, err := list.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name := range readReport(t, report) {
		names = append(names, name)
	}
	if len(names) == 0 {
		t.Fatal("e2e.test lists no conformance tests")
	}
	order := func(name string) string { return fmt.Sprint(strings.Contains(name, "[Serial]"), !isCore(name), name) }
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(order(a), order(b)) })
	return names
}

func runConformance(t *testing.T, run run, tests []string, deadline time.Time) {
	needRoot(t)
	reports, parts := absolute(t, filepath.Join(*out, string(run))), t.TempDir()
	check(t, os.MkdirAll(reports, 0o755))
	for i, names := range slices.Collect(slices.Chunk(tests, *part)) {
		patterns := regexp.QuoteMeta(strings.Join(names, "\n") + "\n")
		check(t, os.WriteFile(fmt.Sprintf("%s/%03d", parts, i), []byte(patterns), 0o644))
	}
	module := exec.Command("go", "-C", "../../tools/kubernetes-e2e", "list", "-m", "-f", "{{.Dir}}", "k8s.io/kubernetes")
	source, err := module.Output()
	check(t, err)
	onMachines(t, 2, guide.Options{
		Env: []string{
			"RUN=" + string(run), "REPORTS=" + reports, "PARTS=" + parts,
			fmt.Sprint("PROCS=", *procs), fmt.Sprint("DEADLINE=", deadline.Unix()),
			"KUBERNETES=" + strings.TrimSpace(string(source)),
			"DEBIAN=" + tools.DebianRoot(t, "bookworm", "busybox-static,curl,netcat-openbsd,iproute2,bind9-dnsutils"),
		},
		Path:    programs(t, "e2e.test", "ginkgo", "agnhost", "sample-apiserver", "etcd"),
		Hosts:   guide.NetsyHosts(),
		Before:  guide.Script(t, "conformance/images.sh"),
		After:   guide.Script(t, "conformance/run.sh"),
		Timeout: time.Until(deadline) + 3*time.Hour, // the last part may take two
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
