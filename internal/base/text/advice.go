package text

import (
	"regexp"
	"slices"
	"strings"
)

// advised matches the netsyctl commands that messages advise running on the cluster that they are about. It matches
// quoted text too, so that a user's key in a message is skipped as a whole.
var advised = regexp.MustCompile(`"(?:\\.|[^"\\])*"|\B'[^']*'(?:\\''[^']*')*|` +
	`\bnetsyctl (status|history|diff|du|top|pin (?:list|remove)|cluster (?:show|nodes|step-down|recover|forget [\w-]+|trust \w+)|` +
	`(?:bucket )?(?:verify|snapshot (?:list|create))|(?:encryption|keys) (?:list|add|rotate|retire|enable|cancel))\b( --help)?`)

// CommandTarget returns the flags that name one cluster to a netsyctl command. A nil Target names none.
type CommandTarget func(command []string) []string

// FixedFlags returns the Target that gives every command the same flags.
func FixedFlags(flags ...string) CommandTarget { return func([]string) []string { return flags } }

// Netsyctl returns a netsyctl command that acts on the cluster in whichever shell it is pasted.
func (t CommandTarget) Netsyctl(words ...string) string {
	if t != nil {
		words = slices.Concat(words, t(words))
	}
	return "netsyctl " + Command(words...)
}

// CompleteCommands adds a cluster's flags to each netsyctl command that a message advises. The code that finds a fault knows the
// cure, but only the program around it knows how the cluster is reached.
// A message that has those flags already stays as it is.
func CompleteCommands(message string, flags CommandTarget) string {
	if flags == nil || !strings.Contains(message, "netsyctl ") {
		return message
	}
	return advised.ReplaceAllStringFunc(message, func(match string) string {
		command, ok := strings.CutPrefix(match, "netsyctl ")
		if !ok || strings.HasSuffix(match, "--help") {
			return match
		}
		target := Command(flags(strings.Fields(command))...)
		if strings.Contains(message, target) {
			return match
		}
		return match + " " + target
	})
}

// CompleteError is Complete for the text of an error, which may be nil.
func CompleteError(err error, flags CommandTarget) error {
	if err == nil {
		return nil
	}
	if text := CompleteCommands(err.Error(), flags); text != err.Error() {
		return &completedError{err, text}
	}
	return err
}

type completedError struct {
	cause error
	text  string
}

func (e *completedError) Error() string { return e.text }
func (e *completedError) Unwrap() error { return e.cause }
