package flags

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestEmptyValues(t *testing.T) {
	for _, c := range []struct {
		variable string
		args     []string
		want     string // the value of --name, or a part of the error
	}{
		{args: []string{"--name="}, want: "is empty"},
		{args: []string{"-n", " "}, want: "is empty"},
		{args: []string{"--name", `""`}, want: "is empty"},
		{args: []string{"--name", ", ,"}, want: "is empty"},
		{args: []string{"--name=", "--name=a"}, want: "is empty"},
		{args: []string{"--on="}, want: "is empty"},
		{args: []string{"--item=a", "--item="}, want: "is empty"},
		{variable: "good", args: []string{"--name="}, want: "is empty"},
		{variable: "good", args: []string{"--explained=", "--item=a"}, want: "name=good"},
		{variable: "", want: "name=default"},
		{variable: "", args: []string{"-n", " a, "}, want: "name= a, "},
	} {
		t.Setenv("T_NAME", c.variable)
		app := &cli.App{
			Writer: io.Discard,
			Action: func(c *cli.Context) error { return fmt.Errorf("name=%s", c.String("name")) },
			Flags: Lenient([]cli.Flag{
				&cli.StringFlag{Name: "name", Aliases: []string{"n"}, EnvVars: []string{"T_NAME"}, Value: "default"},
				&cli.StringFlag{Name: "explained", Usage: IfEmpty("a file", "none")},
				&cli.BoolFlag{Name: "on"},
				&cli.StringSliceFlag{Name: "item"},
			}),
		}
		if err := app.Run(append([]string{"program"}, c.args...)); !strings.Contains(err.Error(), c.want) {
			t.Errorf("T_NAME=%s %q: got %q, want %q", c.variable, c.args, err, c.want)
		}
	}
}
