package daemon

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/config"
)

// A program's own flags take the same way as its settings, so one of each type stands in for them.
func eachFlag(t *testing.T, visit func(t *testing.T, f cli.DocGenerationFlag, validate func(args ...string) error)) {
	for _, settings := range []config.Program{config.NodeProgram, config.ElectorProgram, config.CompactorProgram} {
		p := Program{Settings: settings, Flags: []cli.Flag{
			InitialStateFlag(), &cli.StringFlag{Name: "text"}, &cli.BoolFlag{Name: "switch"}, &cli.DurationFlag{Name: "time"},
		}}
		for _, f := range p.app(nil).Flags {
			t.Run(settings.String()+" --"+f.Names()[0], func(t *testing.T) {
				t.Chdir(t.TempDir())
				t.Setenv("NETSY_BUCKET", "./bucket")
				visit(t, f.(cli.DocGenerationFlag), func(args ...string) error {
					app := p.app(func() {})
					app.Writer = io.Discard
					return app.RunContext(t.Context(), append([]string{settings.String(), "--validate"}, args...))
				})
			})
		}
	}
}

func TestEveryFlagRefusesAnEmptyValue(t *testing.T) {
	eachFlag(t, func(t *testing.T, f cli.DocGenerationFlag, validate func(...string) error) {
		if err := validate("--" + f.Names()[0] + "="); !strings.Contains(fmt.Sprint(err), "is empty") {
			t.Errorf("got %v, want a refusal", err)
		}
	})
}

func TestEveryBucketFlagAndVariableWantsABucket(t *testing.T) {
	eachFlag(t, func(t *testing.T, f cli.DocGenerationFlag, validate func(...string) error) {
		if !strings.Contains(f.Names()[0], "bucket") {
			return
		}
		if err := validate("--"+f.Names()[0], "name/prod"); !strings.Contains(fmt.Sprint(err), "has no scheme") {
			t.Errorf("a bare name: got %v, want a refusal", err)
		}
		for value, want := range map[string]string{"name/prod": "has no scheme", "": "is empty"} {
			t.Setenv(f.GetEnvVars()[0], value)
			if err := validate(); !strings.Contains(fmt.Sprint(err), want) || statusOf(err) != StatusConfig {
				t.Errorf("the variable is %q: got %v, want a lasting problem with %q", value, err, want)
			}
		}
	})
}
