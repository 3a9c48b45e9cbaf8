package suggest

import (
	"errors"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestHint(t *testing.T) {
	for got, want := range map[string]string{
		"quorom": ` - did you mean "replication.quorum"?`, "chunk": ` - did you mean "chunk_buffer"?`, "chunk-bufer": ` - did you mean "chunk_buffer"?`,
		"something_else": "", "": "",
	} {
		if h := Hint(got, []string{"replication.quorum", "chunk_buffer"}); h != want {
			t.Errorf("%q: %q, want %q", got, h, want)
		}
	}
}

func TestFlag(t *testing.T) {
	flags := []cli.Flag{&cli.StringFlag{Name: "output", Aliases: []string{"o"}}, &cli.StringFlag{Name: "advertise-client"}}
	for err, want := range map[string]string{
		"flag provided but not defined: -ojson":             ` - did you mean "-o json"?`,
		"flag provided but not defined: -outptu":            ` - did you mean "--output"?`,
		"flag provided but not defined: -advertised-client": ` - did you mean "--advertise-client"?`,
		"flag provided but not defined: -wholly-other":      "",
		"flag needs an argument: -output":                   "",
	} {
		if got := Flag(errors.New(err), flags); got != want {
			t.Errorf("%s: %q, want %q", err, got, want)
		}
	}
}
