//go:build linux

package monitoring

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/load"

	"github.com/netsy-io/netsy/pkg/bucket/settings"
)

// scrapeSplitRoles runs Prometheus as docs/install/split-roles.md says, with the cluster's addresses.
func scrapeSplitRoles(t *testing.T, c *cluster.Cluster) *prom {
	page, err := os.ReadFile(root + "/docs/install/split-roles.md")
	must(t, err)
	_, text, _ := strings.Cut(string(page), "```yaml file=prometheus.yml\n")
	text, _, _ = strings.Cut(text, "```")
	for i, n := range c.Nodes() {
		host := n.ID + ".example.com"
		text = strings.NewReplacer(host+":8080", n.HealthAddr, host+":8081", c.Electors()[i].HealthAddr).Replace(text)
	}
	var config struct {
		Scrapes []map[string]any `yaml:"scrape_configs"`
	}
	must(t, yaml.Unmarshal([]byte(text), &config))
	if len(config.Scrapes) != 1 || strings.Contains(text, "example.com") {
		t.Fatalf("the guide has %s, want one job with the nodes and the electors", text)
	}
	return startPrometheus(t, time.Second, config.Scrapes[0], alertsFile)
}

// TestScheduledJobs takes minutes, because the Primary reads the copier's report once a minute.
func TestScheduledJobs(t *testing.T) {
	second := filepath.Join(t.TempDir(), "copy")
	c := cluster.Start(t, cluster.Nodes(3), cluster.Electors(3), cluster.InDirectory(),
		cluster.NodeArgs("--with-elector=false", "--with-compactor=false"), cluster.Env("NETSY_BACKUP_BUCKET", second))
	p := scrapeSplitRoles(t, c)
	use(t, c, time.Second, load.Create)
	both := func(state, alert string) {
		t.Helper()
		expr := fmt.Sprintf(`sum(netsy_job_state{state=%q}) == 2 unless on () ALERTS`, state)
		if alert != "" {
			expr = fmt.Sprintf(`sum(netsy_job_state{state=%q}) == 2 and count(ALERTS{alertname=%q}) == 2`, state, alert)
		}
		for end := time.Now().Add(4 * time.Minute); len(p.evaluate(t, expr)) == 0; time.Sleep(time.Second) {
			if time.Now().After(end) {
				t.Fatalf("got %v, want %s", p.evaluate(t, "netsy_job_state == 1 or ALERTS"), expr)
			}
		}
	}
	once := func(interval string, want int) {
		t.Helper()
		m := c.Compactor("timer")
		m.Args = nil
		if got := m.Run("--once", "--interval", interval); got != want {
			t.Fatalf("the compactor exited with %d, want %d", got, want)
		}
	}
	both("ok", "")

	_, err := settings.Update(t.Context(), c.Bucket.Open(), func(d *settings.Document) error {
		began := time.Now().Add(-time.Hour)
		d.Awaited = settings.Awaited{Pass: began, Copy: began}
		return nil
	})
	must(t, err)
	both("never_ran", "NetsyJobOverdue")

	// A damaged snapshot fails the pass, and a foreign cluster in the second bucket fails the copy.
	obstacles := []string{c.Path("objects/snapshots/0000000000000000001.netsy"), second + "/cluster.json"}
	c.Ctl("config", "set", "snapshot.threshold_records=1")
	for _, name := range obstacles {
		must(t, os.MkdirAll(filepath.Dir(name), 0o755))
		must(t, os.WriteFile(name, []byte("damaged"), 0o644))
	}
	once("1h", 1)
	both("failed", "NetsyJobFailed")

	for _, name := range obstacles {
		must(t, os.RemoveAll(name))
	}
	once("1h", 0)
	both("ok", "")

	once("1s", 0)
	both("overdue", "NetsyJobOverdue")
}
