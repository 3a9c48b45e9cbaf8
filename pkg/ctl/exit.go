package ctl

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/pkg/base/flags"
	"github.com/netsy-io/netsy/pkg/base/redact"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/monitorcmd"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Exit statuses, documented in docs/reference/netsyctl.md.
const (
	exitDone         = 0 // success, or the check passed
	exitFailed       = 1 // the command failed, or the check found a problem
	exitInconclusive = 2 // usage error, or the check could not be completed
	exitTrouble      = 3 // status only: client requests are failing or blocked
	exitHasCluster   = 4 // init only: a cluster is there, and nothing was changed
)

// Message formats err for printing, with secrets redacted and control characters escaped. args is the command line that failed.
func Message(err error, args []string) string {
	message := objectstore.Message(err)
	byURL := slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "--bucket") }) || os.Getenv("NETSY_BUCKET") != ""
	if byURL && errors.As(err, new(*objectstore.Error)) {
		message = config.InBucketTerms(message)
	}
	return text.Message(redact.Text(flags.RedactPasswords(message, args)))
}

// ExitStatus returns the process exit status for a command's error.
func ExitStatus(err error) int {
	var inconclusive *command.InconclusiveError
	var usage *flags.UsageError
	switch {
	case err == nil:
		return exitDone
	case errors.As(err, &inconclusive), errors.As(err, &usage), isMissingFlag(err):
		return exitInconclusive
	case errors.Is(err, monitorcmd.ErrTrouble):
		return exitTrouble
	case errors.Is(err, newbucket.ErrHasCluster):
		return exitHasCluster
	default:
		return exitFailed
	}
}

// isMissingFlag reports whether err is the CLI library's error for a missing required flag. The error's type is
// unexported, so this function matches the message. A test verifies that the message hasn't changed.
func isMissingFlag(err error) bool { return strings.HasPrefix(err.Error(), "Required flag") }
