//go:build linux

// Trial is the program behind make test-bucket. It runs the tests of Netsy that need nothing but a bucket, below a new random
// prefix of the bucket that it is given, and prints a report.
//
// The tests run in child processes. So whatever happens to them, this process can still delete what they wrote.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/netsy-io/netsy/test/internal/scratch"
	"github.com/netsy-io/netsy/test/internal/tools"
)

const usage = `Name the bucket to test, as netsy-node --bucket takes it:

  make test-bucket BUCKET=s3://my-bucket/scratch

The credentials come from the environment. See docs/install/bucket.md#test-your-bucket.`

// These exceed what a run uses with a bucket that is 30 ms away. TestTrial checks that.
const (
	mostRequests = 15_000
	mostMiB      = 60
)

const plan = `This tests Netsy below %s
It makes up to %d requests to a bucket that is 30 ms away, and transfers up to %d MiB.
That costs less than 0.10 USD at the large clouds' list prices, and takes about five minutes after compiling.
It touches nothing outside that prefix, and deletes the prefix afterwards, also after Ctrl-C.
A bucket with versioning or soft delete keeps the deleted objects as its rules say.

`

func main() {
	if len(os.Args) != 2 || os.Args[1] == "" {
		fmt.Fprintln(os.Stderr, usage)
		os.Exit(2)
	}
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "test-bucket:", err)
		os.Exit(1)
	}
}

// run prints the report on standard output. Everything else goes to standard error, because it may name the bucket.
func run(bucketURL string) error {
	prefix, err := scratch.New(bucketURL)
	if err != nil {
		return fmt.Errorf("BUCKET %w", err)
	}
	root, err := tools.Root()
	if err != nil {
		return err
	}
	logs, err := os.MkdirTemp("", "netsy-test-bucket-")
	if err != nil {
		return err
	}
	signal.Ignore(syscall.SIGPIPE) // Ctrl-C also ends a pager or tee, and the clean-up must outlive that
	fmt.Fprintf(os.Stderr, plan, prefix.Storage.URL(), mostRequests, mostMiB)

	t := &trial{root: root, logs: logs, prefix: prefix, report: newReport(prefix.Storage)}
	began := time.Now()
	untilSignal, stop := interruptible()
	defer stop()
	failed := t.runTests(untilSignal)

	// Only Ctrl-C cancels the clean-up. A terminal that closes can send SIGHUP twice, and nobody would see what is left.
	untilSecondSignal, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	left := t.cleanUp(untilSecondSignal)
	t.report.add("clean-up", outcomeOf(left))
	t.report.took = time.Since(began)
	t.report.passed = failed == nil && left == nil

	if failed == nil {
		_ = os.RemoveAll(logs) // only temporary files
	} else {
		fmt.Fprintf(os.Stderr, "The processes' logs are in %s. They may name the bucket.\n", logs)
	}
	fmt.Fprint(os.Stderr, "\nThe report names no bucket, account or credentials, so you can paste it into an issue:\n\n")
	t.report.print(os.Stdout)
	return errors.Join(failed, left)
}

func interruptible() (context.Context, context.CancelFunc) {
	return signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
}
