// Command etcdsuite runs etcd's own tests against Netsy.
//
// It runs the client-facing tests of go.etcd.io/etcd/tests/v3, at the version in test/tools/etcd-3.6. The functions
// that start etcd are replaced at compile time by those in seam/. leftout.go lists the tests that can't run against
// another server, and exceptions.go the known failures. The command fails on any other failure, if a known failure
// passes, or if fewer tests run than expected.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"

	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
	"github.com/netsy-io/netsy/test/internal/upstream"
)

const upstreamModule = "go.etcd.io/etcd/tests/v3"

// The packages whose tests run, below upstreamModule, those that take longest first.
const suites = `integration integration/clientv3/lease integration/clientv3 common integration/clientv3/connectivity integration/clientv3/experimental/recipes
	integration/clientv3/concurrency integration/clientv3/examples integration/clientv3/naming`

// leastTests is the number of top-level tests in the suites. A lower count means that some silently failed to run.
const leastTests = 390

// suiteTimeout bounds one package's tests.
const suiteTimeout = "20m"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "etcdsuite:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("etcdsuite", flag.ContinueOnError)
	only := flags.String("suites", suites, "packages whose tests run; with fewer than all, nothing is said of those that didn't run")
	pattern := flags.String("run", "", "run only the tests that match, as in go test -run; the same holds")
	count := flags.Int("count", 1, "run everything this many times")
	parallel := flags.Int("p", 3, "test packages that run at once; they wait much")
	verbose := flags.Bool("v", false, "print the output of passing tests too")
	if err := flags.Parse(args); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "netsy-etcdsuite-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	// Some tests allow 10 s for a thousand writes in a row. A lone node syncs several files for each, which a busy disk can't do in time.
	data, err := os.MkdirTemp(proc.MemoryDir(), "netsy-etcdsuite-data-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(data)
	server, err := tools.Find("devserver")
	if err != nil {
		return err
	}
	var packages []string
	for s := range strings.FieldsSeq(*only) {
		packages = append(packages, upstreamModule+"/"+s)
	}
	least := leastTests
	if *only != suites {
		least = 0
	}
	verdict, err := upstream.Run(ctx, work, upstream.Options{
		Dir: "../../tools/etcd-3.6", Module: upstreamModule,
		Overlay: writeOverlay, Packages: packages, Prefix: upstreamModule + "/", Pattern: *pattern, Count: *count, Parallel: *parallel,
		Timeout: suiteTimeout, Flags: []string{"-tags", "integration"}, Exceptions: exceptions(), Least: least, Verbose: *verbose,
		Env: []string{"NETSY_TEST_SERVER=" + server, "NETSY_TEST_SERVER_DATA=" + data},
	})
	if err != nil {
		return err
	}
	fmt.Println(verdict.Summary)
	return verdict.Err
}
