//go:build linux

package monitoring

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestAlertList compares the list of docs/reference/alerts.md with the alerts.
func TestAlertList(t *testing.T) {
	const name = root + "/docs/reference/alerts.md"
	whole, err := os.ReadFile(name)
	must(t, err)
	begin, end := regexp.MustCompile(`(?m)^<!-- alerts: .*-->\n`).FindIndex(whole), strings.Index(string(whole), "<!-- end -->")
	if begin == nil || end < begin[1] {
		t.Fatalf("%s: the marks around the list are gone", name)
	}
	want := alertList(t)
	if got := string(whole[begin[1]:end]); got == want {
		return
	}
	if !*update {
		t.Fatalf("%s isn't what %s says: run go test -run TestAlertList . -update", name, alertsFile)
	}
	must(t, os.WriteFile(name, []byte(string(whole[:begin[1]])+want+string(whole[end:])), 0o644))
}

func alertList(t *testing.T) string {
	links := map[string][]string{} // by severity
	for _, r := range readRules(t, alertsFile) {
		s := r.Labels["severity"]
		links[s] = append(links[s], fmt.Sprintf("[%s](#%s)", r.Alert, strings.ToLower(r.Alert)))
	}
	return fmt.Sprintf("\n- `critical`: %s\n- `warning`: %s\n\n", strings.Join(links["critical"], ", "), strings.Join(links["warning"], ", "))
}
