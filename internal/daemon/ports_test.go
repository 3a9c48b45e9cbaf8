package daemon

import (
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/config"
)

func TestDefaultPortsOfSplitRoles(t *testing.T) {
	for _, c := range []struct {
		program     config.Program
		args        string
		withElector string // in the environment
		taken       []int
		want        string // the health and election ports, where they are not the defaults
	}{
		{config.ElectorProgram, "", "", nil, ""},
		{config.ElectorProgram, "", "false", nil, ":8081"},
		{config.ElectorProgram, "", "", []int{8080, 8081, 8443}, ":8082 :8444"},
		{config.ElectorProgram, "--advertise-election e:8443 --bind-health :8080", "", []int{8080, 8443}, ":8080"},
		{config.CompactorProgram, "", "", []int{8080}, ":8083"},
		{config.NodeProgram, "--with-elector=false", "", []int{8080}, ":8084"},
		{config.NodeProgram, "", "", []int{8080, 8443}, ""},
	} {
		t.Setenv("NETSY_WITH_ELECTOR", c.withElector)
		app := Program{Settings: c.program, Flags: []cli.Flag{&cli.BoolFlag{Name: "with-elector"}}}.app(nil)
		var got string
		app.Action = func(ctx *cli.Context) error {
			chooseDefaultPorts(c.program, ctx, func(port int) bool { return slices.Contains(c.taken, port) })
			got = strings.TrimSpace(ctx.String("bind-health") + " " + ctx.String("bind-election"))
			return nil
		}
		if err := app.Run(strings.Fields("netsy --bucket /b " + c.args)); err != nil || got != c.want {
			t.Errorf("got %q (%v), want %+v", got, err, c)
		}
	}
}
