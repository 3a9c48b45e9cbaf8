package machines

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/netsy-io/netsy/test/guides/guide"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const pages = "../../../docs/"

// labTools are built once for all guides, into a directory that main removes.
var labTools = sync.OnceValues(func() (string, error) {
	if dir := os.Getenv("LAB_TOOLS"); dir != "" {
		return dir, nil // as tools.sh has made it
	}
	dir, err := os.MkdirTemp("", "guides")
	if err != nil {
		return "", err
	}
	made = dir
	cmd := exec.Command("lab/tools.sh", dir)
	cmd.Stderr = os.Stderr
	return dir, cmd.Run()
})

var made string

// sideBySide is how many guides run at once, unless -parallel says otherwise. They mostly wait.
const sideBySide = "4"

func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", sideBySide); err != nil {
		panic(err)
	}
	status := m.Run()
	if made != "" {
		_ = os.RemoveAll(made)
	}
	os.Exit(status)
}

// world returns the options for running a page in the lab. Each page has its own machines, so the test runs in
// parallel.
func world(t *testing.T, page string) guide.Options {
	t.Helper()
	if os.Geteuid() != 0 {
		tools.Unable(t, "only root can make machines of namespaces")
	}
	t.Parallel()
	dir, err := labTools()
	if err != nil {
		t.Fatalf("lab/tools.sh: %v", err)
	}
	lab, err := filepath.Abs("lab")
	if err != nil {
		t.Fatal(err)
	}
	limit := 10 * time.Minute
	if s := os.Getenv("GUIDES_TIMEOUT"); s != "" { // while a page is being written
		if limit, err = time.ParseDuration(s); err != nil {
			t.Fatal(err)
		}
	}
	hidden := filepath.Join("hidden", filepath.Base(page))
	if _, err := os.Stat(hidden); err != nil {
		hidden = "" // guide.Run fails if the page needs hidden steps
	}
	return guide.Options{
		Page: pages + page, Hidden: hidden, Timeout: limit,
		Env: []string{"LAB=" + lab, "LAB_TOOLS=" + dir}, Before: `. "$LAB/lab.sh"` + "\n",
	}
}

// run runs a page, and returns what was printed. If GUIDES_OUTPUT names a directory, the text is also written there.
func run(t *testing.T, o guide.Options) string {
	t.Helper()
	output := guide.Run(t, o)
	if dir := os.Getenv("GUIDES_OUTPUT"); dir != "" {
		if err := os.WriteFile(filepath.Join(dir, t.Name()+".txt"), []byte(output), 0o600); err != nil {
			t.Error(err)
		}
	}
	return output
}
