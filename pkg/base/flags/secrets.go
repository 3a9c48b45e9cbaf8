package flags

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/base/redact"
)

// RefuseKeys returns an error if a command argument, a flag or a flag's environment variable contains a private key. If
// the key were used as a name, it could leak into places that redact.Text doesn't filter, such as a directory name, a
// certificate or a command's output.
func RefuseKeys(c *cli.Context) error {
	for _, f := range c.Command.Flags {
		if redact.HoldsKey(fmt.Sprint(c.Value(f.Names()[0]))) {
			return fmt.Errorf("%s: %s", label(f), redact.KeyGiven)
		}
	}
	if redact.HoldsKey(strings.Join(c.Args().Slice(), " ")) {
		return fmt.Errorf("an argument %s", redact.KeyGiven)
	}
	return nil
}

// label names a flag, and its variable if it has one.
func label(f cli.Flag) string {
	if d, ok := f.(cli.DocGenerationFlag); ok && len(d.GetEnvVars()) > 0 {
		return fmt.Sprintf("%s (--%s)", d.GetEnvVars()[0], f.Names()[0])
	}
	return "--" + f.Names()[0]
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
		// If the user typed a space instead of the colon, or the password contains a space, the next argument is part
		// of the password.
		if len(rest) > 0 && !strings.HasPrefix(rest[0], "-") {
			s = strings.ReplaceAll(s, strconv.Quote(rest[0]), redact.Mark)
		}
	}
	return s
}
