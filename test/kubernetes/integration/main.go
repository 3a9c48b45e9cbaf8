// Command integration runs packages of Kubernetes' own test/integration, unmodified, with Netsy as their etcd.
// README.md has the instructions and results.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"golang.org/x/sync/errgroup"
)

func main() {
	pattern := flag.String("run", "", "run only the top-level tests that match this regular expression")
	parallel := flag.Uint("p", 2, "tests that run at once")
	flag.Usage = func() {
		fmt.Fprintf(os.Stderr, "usage: integration [flags] [package of test/integration]...\nBy default: %v\n", packages)
		flag.PrintDefaults()
	}
	flag.Parse()
	names := packages
	if flag.NArg() > 0 {
		names = flag.Args()
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, names, *pattern, max(1, int(*parallel))); err != nil {
		fmt.Fprintln(os.Stderr, "integration:", err)
		os.Exit(1)
	}
}

// run prints each test's result when the test ends, and at last a table of the packages.
func run(ctx context.Context, names []string, pattern string, parallel int) error {
	tree, err := makeTree(ctx)
	if err != nil {
		return err
	}
	fmt.Println("The logs are below", tree)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	results := make([][]result, len(names))
	for i, name := range names {
		s, err := compile(ctx, tree, name, pattern)
		if err != nil {
			return errors.Join(group.Wait(), err)
		}
		results[i] = make([]result, len(s.tests))
		for j, test := range s.tests {
			group.Go(func() error {
				r, err := try(name, test, func(a attempt) (report, error) { return s.run(ctx, test, a) })
				if err != nil {
					return fmt.Errorf("%s %s: %w", name, test, err)
				}
				fmt.Printf("%s (%d subtests, %d revisions)\n", r, r.subtests, r.revisions)
				results[i][j] = r
				return nil
			})
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return errors.Join(printTable(os.Stdout, names, results), judge(slices.Concat(results...), exceptions))
}
