// Command conformance runs the Kubernetes storage test suites, unmodified, against a server under
// test: Netsy, or etcd to check the harness itself.
//
// The suites are those of k8s.io/apiserver at the version in go.mod, or at 1.38 with
// NETSY_TEST_KUBERNETES=1.38. Only the function through which they start etcd is replaced, at
// compile time, by package testserver. Tests that are known to fail are named in exceptions.go; the
// command fails on any other failure, on an exception that passes, and when fewer tests ran than
// there are known to be.
package main

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/test/internal/tools"
	"github.com/netsy-io/netsy/test/internal/upstream"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("conformance", flag.ContinueOnError)
	targetName := flags.String("target", envOr("NETSY_TEST_TARGET", "netsy"), "server under test: "+targetNames())
	pattern := flags.String("run", "", "run only the tests that match, as in go test -run; then nothing is said of those that didn't run")
	count := flags.Int("count", 1, "run everything this many times")
	parallel := flags.Int("p", 2, "test packages that run at once")
	verbose := flags.Bool("v", false, "print the output of passing tests too")
	if err := flags.Parse(args); err != nil {
		return err
	}
	known, ok := targets[*targetName]
	if !ok {
		return fmt.Errorf("unknown target %q: use one of %s", *targetName, targetNames())
	}
	work, err := os.MkdirTemp("", "netsy-conformance-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	server, err := tools.Find(known.program)
	if err != nil {
		return err
	}
	verdict, err := upstream.Run(ctx, work, upstream.Options{
		Dir: modules[os.Getenv("NETSY_TEST_KUBERNETES")], Flags: known.flags,
		Module: upstreamModule, Overlay: writeOverlay, Packages: known.suites, Prefix: upstreamModule + "/pkg/storage/", Pattern: *pattern, Count: *count, Parallel: *parallel,
		Timeout: suiteTimeout, Env: []string{serverEnv + "=" + server, serverArgsEnv + "=" + strings.Join(known.args, " ")}, Exceptions: known.exceptions, Least: known.least, Verbose: *verbose,
	})
	if err != nil {
		return err
	}
	fmt.Printf("%s: %s\n", *targetName, verdict.Summary)
	return verdict.Err
}

func targetNames() string { return strings.Join(slices.Sorted(maps.Keys(targets)), ", ") }

func envOr(name, fallback string) string {
	if v := os.Getenv(name); v != "" {
		return v
	}
	return fallback
}
