package applications

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/netsy-io/netsy/test/internal/proc"
)

func TestMain(m *testing.M) {
	os.Exit(proc.Main(m))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await polls cond until it returns nil, or the application ends.
func await(t testing.TB, app *proc.Proc, what string, cond func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	proc.Until(t, ctx, app.Name+" "+what, func(ctx context.Context) error {
		if !app.Running() {
			cancel()
			return fmt.Errorf("it ended: %v", app.State())
		}
		return cond(ctx)
	})
}
