package chart

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/test/internal/tools"
)

const (
	root      = "../../.."
	chartDir  = root + "/deploy/helm/netsy"
	namespace = "storage"
	release   = "prod"
)

// command returns a command of one of Netsy's programs, with no other environment than env.
func command(t *testing.T, env []string, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(tools.Path(t, program), args...)
	cmd.Env = append([]string{}, env...)
	return cmd
}

// mustRun runs a program that must succeed.
func mustRun(t *testing.T, env []string, program string, args ...string) string {
	t.Helper()
	out, err := command(t, env, program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s\nenvironment: %s", program, strings.Join(args, " "), err, out, strings.Join(env, " "))
	}
	return string(out)
}

// exampleNames lists the chart's values examples.
func exampleNames(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(chartDir + "/ci/*.yaml")
	if err != nil || len(files) < 5 {
		t.Fatalf("the chart's examples: %v, %v", files, err)
	}
	slices.Sort(files)
	return files
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
