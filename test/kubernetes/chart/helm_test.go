package chart

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// values reads a values file, and merges the YAML overrides in more.
func values(t *testing.T, file string, more ...string) map[string]any {
	t.Helper()
	text, err := os.ReadFile(file)
	check(t, err)
	vals := map[string]any{}
	for _, doc := range append([]string{string(text)}, more...) {
		var over map[string]any
		check(t, yaml.Unmarshal([]byte(doc), &over))
		merge(vals, over)
	}
	return vals
}

func merge(base, over map[string]any) {
	for name, value := range over {
		old, wasTable := base[name].(map[string]any)
		if table, ok := value.(map[string]any); ok && wasTable {
			merge(old, table)
		} else {
			base[name] = value
		}
	}
}

// rendered is Helm's output for a release.
type rendered struct {
	manifest, notes string
}

func render(t *testing.T, name string, vals map[string]any) (rendered, error) {
	return renderChart(t, chartDir, name, vals)
}

func renderChart(t *testing.T, chart, name string, vals map[string]any) (rendered, error) {
	t.Helper()
	out, err := helm(t, vals, "install", name, chart, "--dry-run=client", "--output=json")
	if err != nil {
		return rendered{}, err
	}
	var release struct {
		Manifest string
		Info     struct{ Notes string }
	}
	check(t, json.Unmarshal(out, &release))
	return rendered{release.Manifest, release.Info.Notes}, nil
}

// helm runs Helm with these values, if any, and without the user's settings or cluster.
func helm(t *testing.T, vals map[string]any, args ...string) ([]byte, error) {
	t.Helper()
	cmd := exec.Command(tools.Path(t, "helm"), append(args, "--namespace", namespace)...)
	if vals != nil {
		text, err := json.Marshal(vals)
		check(t, err)
		cmd.Args, cmd.Stdin = append(cmd.Args, "--values=-"), bytes.NewReader(text)
	}
	var stderr strings.Builder
	cmd.Env, cmd.Stderr = []string{"HOME=" + t.TempDir()}, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("helm %s: %w\n%s%s", args[0], err, out, &stderr)
	}
	return out, nil
}
