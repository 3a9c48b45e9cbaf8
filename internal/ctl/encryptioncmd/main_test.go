package encryptioncmd_test

import (
	"testing"

	"github.com/netsy-io/netsy/internal/ctl/ctltest"
)

func TestMain(m *testing.M) { ctltest.Main(m) }
