// Command netsyctl administers Netsy clusters.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/netsy-io/netsy/internal/base/flags"
	"github.com/netsy-io/netsy/internal/ctl"
)

func main() {
	flags.CleanEnvironment()
	if err := Run(context.Background(), os.Args); err != nil {
		fmt.Fprintln(os.Stderr, "netsyctl:", ctl.Message(err, os.Args))
		os.Exit(ctl.ExitStatus(err))
	}
}

// Run runs one command. SIGINT and SIGTERM end its context; a second one ends the
// process, since the first restores the default.
func Run(ctx context.Context, args []string) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	return ctl.App().RunContext(ctx, args)
}
