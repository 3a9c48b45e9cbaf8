//go:build linux

package statuspage

import (
	"os"
	"testing"

	"github.com/netsy-io/netsy/test/internal/proc"
)

func TestMain(m *testing.M) {
	os.Exit(proc.Main(m))
}
