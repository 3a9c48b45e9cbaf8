package setupcmd_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
)

func TestContexts(t *testing.T) {
	a, b := ctltest.NewBucket(t), ctltest.NewBucket(t)
	if err := os.Truncate(filepath.Join(b.Dir, objectlog.SnapshotKey(12)), 10); err != nil { // makes b distinguishable from a
		t.Fatal(err)
	}
	rel, err := filepath.Rel(filepath.Dir(a.Config), a.Config)
	if err != nil {
		t.Fatal(err)
	}
	body := `{"contexts": {"a": {"config": "` + a.Config + `"}, "b": {"config": "` + b.Config + `", "tls_cert": "b.crt"}, "rel": {"config": "` + rel + `"}, "none": {}}}`
	path := ctltest.WithContexts(t, body)

	list := func(args ...string) error {
		_, err := ctltest.RunStdout(t, append([]string{"bucket", "snapshot", "list"}, args...)...)
		return err
	}
	isA := func(err error) bool { return err == nil }
	isB := func(err error) bool { return err != nil && strings.Contains(err.Error(), "1 snapshot damaged") }

	if err := list(); ctl.ExitStatus(err) != ctltest.ExitInconclusive || !strings.Contains(err.Error(), "which cluster?") {
		t.Errorf("no context is current: %v", err)
	}
	if !isA(list("--context", "a")) || !isB(list("--context", "b")) {
		t.Error("--context isn't followed")
	}
	if out := ctltest.MustRun(t, "context", "use", "b"); out != "using b\n" {
		t.Errorf("context use printed %q, want \"using b\"", out)
	}
	if err := list(); !isB(err) {
		t.Errorf("without flags, the current context b wasn't used: %v", err)
	}
	for _, flags := range [][]string{{"--context", "a"}, {"--config", a.Config}, {"--bucket", a.Dir}} {
		if err := list(flags...); !isA(err) {
			t.Errorf("%v didn't override the current context: %v", flags, err)
		}
	}
	if out := ctltest.MustRun(t, "context", "list"); !strings.Contains(out, "*        b     "+b.Config+"  b.crt") || strings.Count(out, "*") != 1 {
		t.Errorf("got\n%s", out)
	}
	t.Setenv("NETSY_CONFIG", a.Config)
	if !isA(list()) || !isB(list("--context", "b")) {
		t.Error("NETSY_CONFIG goes before the current context and behind --context")
	}
	t.Setenv("NETSY_CONTEXT", "b")
	if !isB(list()) {
		t.Error("NETSY_CONTEXT goes before NETSY_CONFIG")
	}
	t.Setenv("NETSY_CONFIG", b.Config)
	if !isA(list("--config", a.Config)) || !isA(list("--context", "a")) || !isA(list("--bucket", a.Dir)) {
		t.Error("a flag goes before the variables")
	}
	os.Unsetenv("NETSY_CONFIG")
	os.Unsetenv("NETSY_CONTEXT")
	for says, args := range map[string][]string{
		`no context "x"`: {"--context", "x"}, "names no cluster file": {"--context", "none"},
		"both name a cluster": {"--context", "a", "--config", b.Config}, "give one": {"--bucket", a.Dir, "--context", "a"},
	} {
		ctltest.WantExit(t, fmt.Sprint(args), list(args...), ctltest.ExitInconclusive, says)
	}
	if _, err := ctltest.Run(t, "context", "use", "x"); ctl.ExitStatus(err) != ctltest.ExitInconclusive {
		t.Error(err)
	}
	if left, _ := filepath.Glob(filepath.Dir(path) + "/.*"); len(left) > 0 {
		t.Errorf("left %v", left)
	}
	if err := os.WriteFile(path, []byte(`{"contexts": {"a": {"konfig": "x"}}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := list("--context", "a"); err == nil || !strings.Contains(err.Error(), "konfig") {
		t.Errorf("a misspelt field: %v", err)
	}
}

func TestContextsWithComments(t *testing.T) {
	path := ctltest.WithContexts(t, "{\n// ours\n\"contexts\": {\"a\": {\"bucket\": \"./a\",}, \"b\": {\"bucket\": \"./b\"}},\n}\n")
	ctltest.MustRun(t, "context", "use", "a")
	ctltest.MustRun(t, "context", "use", "b")
	testutil.Contains(t, "the file", string(ctltest.OrPanic(os.ReadFile(path))), "// ours")
	testutil.Contains(t, "the list", ctltest.MustRun(t, "context", "list"), "*        b")

	for _, mistake := range []string{`"konfig": "x"`, `"bucket": 7`, `"encryption_key": unquoted`} {
		for heading, line := range map[string]string{"": "line 3", "// The clusters of production, and those of staging.\n": "line 4"} {
			ctltest.WithContexts(t, heading+"{\"contexts\": {\n\"a\": {\n"+mistake+"}\n}}")
			_, err := ctltest.Run(t, "context", "list")
			ctltest.WantExit(t, mistake, err, ctltest.ExitInconclusive, line)
			testutil.Lacks(t, mistake, fmt.Sprint(err), "unquoted")
		}
	}
}

// The decoder takes a field's last occurrence, in any case.
func TestUseReplacesEveryCurrent(t *testing.T) {
	ctltest.WithContexts(t, `{"current": "a", "contexts": {"a": {"bucket": "./a"}, "b": {"bucket": "./b"}}, "Current": "a"} // no newline`)
	ctltest.MustRun(t, "context", "use", "b")
	testutil.Contains(t, "the list", ctltest.MustRun(t, "context", "list"), "*        b")
}
