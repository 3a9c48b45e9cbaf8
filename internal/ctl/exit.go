package ctl

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/netsy-io/netsy/internal/base/flags"
	"github.com/netsy-io/netsy/internal/base/redact"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Statuses that the program ends with. Docs: docs/netsyctl.md.
const (
	exitDone     = 0 // done; of what judges: all is in order
	exitFailed   = 1 // the command failed; of what judges: something is not in order
	exitUnjudged = 2 // wrong use, nothing was done; of what judges: it couldn't be read to the end
	exitTrouble  = 3 // of status: the cluster was shown, and requests fail or wait
)

// errTrouble: the cluster is in trouble, as was shown.
var errTrouble = errors.New("something is wrong with the cluster: see above what it is, and what to do next")

// unjudgedError: what was to be judged couldn't be read to the end.
type unjudgedError struct{ err error }

func (e *unjudgedError) Error() string { return e.err.Error() }
func (e *unjudgedError) Unwrap() error { return e.err }

func wrongUse(format string, args ...any) error { return flags.WrongUse(format, args...) }

// Message returns what a program prints, without secrets, after the command line args returned err.
func Message(err error, args []string) string {
	text := objectstore.Message(err)
	byURL := slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "--bucket") }) || os.Getenv("NETSY_BUCKET") != ""
	if byURL && errors.As(err, new(*objectstore.Error)) {
		text = config.InBucketTerms(text)
	}
	return redact.Text(flags.RedactPasswords(text, args))
}

// ExitStatus is the status that a program ends with whose command returned err.
func ExitStatus(err error) int {
	var unjudged *unjudgedError
	var usage *flags.UsageError
	switch {
	case err == nil:
		return exitDone
	case errors.As(err, &unjudged), errors.As(err, &usage), isMissingFlag(err):
		return exitUnjudged
	case errors.Is(err, errTrouble):
		return exitTrouble
	default:
		return exitFailed
	}
}

// isMissingFlag knows the CLI library's complaint about a required flag: its type is the
// library's own, so its words have to do (a test holds them).
func isMissingFlag(err error) bool { return strings.HasPrefix(err.Error(), "Required flag") }
