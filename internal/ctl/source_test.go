package ctl

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/internal/ctl/target"
)

// A mistyped or unmounted directory is not treated as an empty bucket. Only commands that seed a bucket create it.
func TestMissingDirectory(t *testing.T) {
	etcd, kept := etcdFile(t, "a"), keep(t).dir
	const refused, dry, made = "refused", "dry", "made"
	for command, want := range map[string]string{
		"status --config":        refused,
		"nodes --config":         refused,
		"cluster show --config":  refused,
		"snapshot list --config": refused,
		"log --config":           refused,
		"verify --config":        refused,
		"import etcd --snapshot " + etcd + " --dry-run --config":             dry,
		"import etcd --snapshot " + etcd + " --config":                       made,
		"restore --dir " + kept + " --to-revision 9 --dry-run --into-config": dry,
		"restore --dir " + kept + " --to-revision 9 --into-config":           made,
	} {
		dir := filepath.Join(t.TempDir(), "missing")
		out, err := run(t, append(strings.Fields(command), configOf(t, dir))...)
		if want == refused && !(errors.Is(err, target.ErrNoDirectory) && strings.Contains(err.Error(), dir)) || want != refused && err != nil {
			t.Errorf("%s: %v", command, err)
		}
		if strings.HasPrefix(command, "import") && !strings.Contains(out, "file://"+dir) {
			t.Errorf("%s doesn't name the bucket:\n%s", command, out)
		}
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) == (want == made) {
			t.Errorf("%s: want %s, and the directory: %v", command, want, err)
		}
	}
}

// The status may be watched before the first node has started.
func TestStatusWatchWaitsForTheDirectory(t *testing.T) {
	l := newLab(t)
	l.must(os.Rename(l.path("objects"), l.path("kept")))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	seen, app := make(notify), App()
	app.Writer = seen
	go func() { // exits when ctx is canceled
		defer close(seen)
		if err := app.RunContext(ctx, []string{"netsyctl", "status", "--watch", "--interval", "100ms", "--config", l.path("cluster.jsonc")}); err != nil {
			t.Error(err)
		}
	}()
	if s := <-seen; !strings.Contains(s, target.ErrNoDirectory.Error()) {
		t.Errorf("%q", s)
	}
	if err := os.Rename(l.path("kept"), l.path("objects")); err != nil {
		t.Error(err)
		cancel()
	}
	for s := range seen {
		if strings.Contains(s, "n1/i-n1") {
			cancel()
		}
	}
}
