package ctl

import (
	"errors"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/advice"
	"github.com/netsy-io/netsy/internal/base/text"
)

// commandLine returns a netsyctl command line that targets the chosen cluster from any shell. Callers must put "--"
// before an argument that may begin with a dash.
func commandLine(c *cli.Context, words ...string) string {
	end := slices.Index(words, "--")
	if end < 0 || takesValue(c.App.Commands, strings.TrimPrefix(words[end-1], "--")) {
		end = len(words)
	}
	return text.Command(slices.Concat([]string{"netsyctl"}, words[:end], targetFlags(c, words), words[end:])...)
}

// complete adds the chosen cluster's flags to each command that message suggests.
func complete(c *cli.Context, message string) string {
	return adviceTarget(c).Relayed(message)
}

// completeAll adds the chosen cluster's flags to the commands suggested in each warning. It modifies the slice in
// place.
func completeAll(c *cli.Context, warnings []string) {
	for i := range warnings {
		warnings[i] = complete(c, warnings[i])
	}
}

// targetFlags returns the flags that make a command operate on the chosen cluster. The argument words is the command
// line.
func targetFlags(c *cli.Context, words []string) []string {
	command := parseLine(c.App, words).command
	return chosen(c).Flags(func(name string) bool { return findFlag(command.Flags, name) != nil })
}

func completeError(c *cli.Context, err error) error {
	if errors.As(err, new(*diagnosedError)) {
		return err
	}
	return adviceTarget(c).RelayedError(err)
}

func adviceTarget(c *cli.Context) advice.Target {
	return func(command advice.Command) []string { return targetFlags(c, command[1:]) }
}
