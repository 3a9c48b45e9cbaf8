package flags

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/base/redact"
)

// RefuseKeys returns an error if an argument of the command, or one of its flags or their variables,
// holds a private key. Used as a name, the key would reach places that redact.Text doesn't guard: a
// directory, a certificate, a command's output.
func RefuseKeys(c *cli.Context) error {
	for _, f := range c.Command.Flags {
		name := f.Names()[0]
		if !redact.HoldsKey(fmt.Sprint(c.Value(name))) {
			continue
		}
		label := "--" + name
		if d, ok := f.(cli.DocGenerationFlag); ok && len(d.GetEnvVars()) > 0 {
			label = fmt.Sprintf("%s (%s)", d.GetEnvVars()[0], label)
		}
		return fmt.Errorf("%s: %s", label, redact.KeyGiven)
	}
	if redact.HoldsKey(strings.Join(c.Args().Slice(), " ")) {
		return fmt.Errorf("an argument %s", redact.KeyGiven)
	}
	return nil
}

// RedactPasswords removes from s any password given as --user NAME:PASSWORD in args. If the command line is malformed,
// an error may quote the password as a stray argument or as another flag's value.
func RedactPasswords(s string, args []string) string {
	for i, arg := range args {
		flag, login, joined := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if flag != "user" || !strings.HasPrefix(arg, "-") {
			continue
		}
		rest := args[i+1:]
		if !joined && len(rest) > 0 {
			login, rest = rest[0], rest[1:]
		}
		if name, password, _ := strings.Cut(login, ":"); password != "" {
			s = strings.NewReplacer(login, name+":"+redact.Mark, strconv.Quote(login), strconv.Quote(name+":"+redact.Mark)).Replace(s)
		}
		// A space instead of the colon, or inside the password, turns the remainder into a separate argument.
		if len(rest) > 0 && !strings.HasPrefix(rest[0], "-") {
			s = strings.ReplaceAll(s, strconv.Quote(rest[0]), redact.Mark)
		}
	}
	return s
}
