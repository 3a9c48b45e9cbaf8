//go:build linux

package statuspage

import (
	"context"
	"flag"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
)

var picture = flag.String("picture", "", "draw the picture of docs/operate/monitoring.md into this PNG")

const customKind = "payrolls.private.example.com"

// newCopiedCluster has a compactor that copies to a directory. That is healthy only if the first bucket is one too.
func newCopiedCluster(t *testing.T, nodes int) *cluster.Cluster {
	c := newCluster(t, nodes, cluster.InDirectory())
	c.Set("backup.bucket", cluster.Directory(t).URL())
	c.Compactor("compactor-1")
	return c
}

func put(t *testing.T, m *cluster.Member, sizes map[string]int) {
	t.Helper()
	client := m.Etcd()
	for key, n := range sizes {
		if _, err := client.Put(t.Context(), key, ("private" + testutil.Incompressible(n))[:n-n%len("private")]); err != nil {
			t.Fatal(err)
		}
	}
}

// TestUsageAndRecovery checks a node's charts, largest groups and recovery facts, before and after it reaches its
// quota.
func TestUsageAndRecovery(t *testing.T) {
	c := newCopiedCluster(t, 1)
	c.Set("quota_mb", 4)
	node := c.Node("node-1").Start()
	node.AwaitReady()
	resource, group, _ := strings.Cut(customKind, ".")
	put(t, node, map[string]int{
		"/registry/secrets/private-namespace/private-name":                       700_000,
		"/registry/apiextensions.k8s.io/customresourcedefinitions/" + customKind: 6,
		"/registry/" + group + "/" + resource + "/private-name":                  300_000,
		"/private-tenant/config":                                                 140_000,
		"/registry/private.<b>/things/x":                                         60,
		"private-flat":                                                           6,
	})
	c.Ctl("pin", "add", "private-pin")
	c.StartAll() // the compactor's first pass copies all of it
	c.Await("the copy has caught up", func(context.Context) error {
		var status struct {
			Backup struct {
				Revision int64
				Lag      int64 `json:"lag_revisions"`
			}
		}
		if c.CtlJSON(&status, "status", "-o", "json"); status.Backup.Revision == 0 || status.Backup.Lag > 0 {
			return fmt.Errorf("%+v", status)
		}
		return nil
	})

	b, url := browser(t), "http://"+node.HealthAddr+"/"
	look := func(name string, want ...string) {
		for _, s := range []screen{phone, desk.dark()} {
			page := tab(t, b, s, url)
			awaitText(t, page, fmt.Sprint("the page shows ", want), func(text string) bool { return containsAll(text, want) })
			fits(t, page, s)
			legible(t, page)
			if n := eval[int](t, page, drawnShapes); n < 2+4 {
				t.Errorf("%s: only %d areas and bars are drawn", s.name, n)
			}
			shoot(t, page, name+"-"+s.name)
		}
		for _, path := range []string{"/status", "/status.json"} {
			if body := node.Page(path); strings.Contains(body, "private") {
				t.Errorf("%s shows a name or a value:\n%s", path, body)
			}
		}
	}
	look("usage", "Healthy", "Size, with history", "6 revisions in ", "1.1 MiB in 6 keys", "secrets", "684 KiB", "custom resources", "prefix A", "137 KiB",
		"Restore window\nthe last ", "1 pin", "Copy in a second bucket\nup to date")

	client := node.Etcd()
	for i := 0; ; i++ {
		if _, err := client.Put(t.Context(), fmt.Sprint("/registry/events/private-namespace/", i), testutil.Incompressible(500_000)); err != nil {
			break
		}
	}
	look("quota", "Down", "p99 ", "events", "up by ")
}

// drawnShapes counts the areas of the charts and the bars that take room on the screen.
const drawnShapes = `[...document.querySelectorAll('.area, .largest rect')].map(e => e.getBoundingClientRect()).filter(r => r.width > 0).length`

func containsAll(text string, parts []string) bool {
	for _, p := range parts {
		if !strings.Contains(text, p) {
			return false
		}
	}
	return true
}

// TestPicture runs three nodes for four minutes under writes like those of Kubernetes, and takes a picture of the page.
//
//	go test -run TestPicture . -picture ../../../docs/images/status-page.png
func TestPicture(t *testing.T) {
	if *picture == "" {
		t.Skip("nothing is drawn without -picture")
	}
	chromium := browser(t) // started first, or the chart of writes would end in a pause
	c := newCopiedCluster(t, len(ids))
	c.StartAll()
	node := c.AwaitReady()
	put(t, node, map[string]int{"/registry/apiextensions.k8s.io/customresourcedefinitions/certificates.cert-manager.io": 30_000})
	kinds := []struct {
		path string
		size int
	}{
		{"pods/shop", 9000}, {"events/shop", 700}, {"events/shop", 700}, {"secrets/shop", 14000}, {"configmaps/shop", 5000},
		{"replicasets/shop", 3500}, {"cert-manager.io/certificates/shop", 1800}, {"deployments/shop", 2500}, {"events/shop", 700},
	}
	c.AwaitVoters()
	c.Ctl("cluster", "step-down")
	client := c.Etcd()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	for i, start := 0, time.Now(); ctx.Err() == nil; i++ {
		kind, seconds := kinds[i%len(kinds)], time.Since(start).Seconds()
		_, _ = client.Put(ctx, fmt.Sprintf("/registry/%s/%d", kind.path, i), testutil.Incompressible(kind.size))
		perSecond := 9 + 3*math.Sin(seconds/14) + 40*math.Exp(-math.Pow((seconds-150)/16, 2)) // with one rollout
		proc.Rest(ctx, time.Duration(float64(time.Second)/perSecond))
	}
	c.Ctl("pin", "add", "before-upgrade")
	page := tab(t, chromium, desk, "http://"+c.Node("node-2").HealthAddr+"/")
	awaitText(t, page, "all is there", func(text string) bool { return containsAll(text, []string{"Healthy", "secrets", "1 pin"}) })
	if err := os.WriteFile(*picture, run(t, page, chromedp.FullScreenshot(100)), 0o644); err != nil {
		t.Fatal(err)
	}
}
