//go:build upstream

package deps

// These imports keep `go mod tidy` from dropping what etcd's tests need. It ignores the _test files of other modules.
import (
	_ "github.com/anishathalye/porcupine"
	_ "github.com/stretchr/testify/assert"
	_ "github.com/stretchr/testify/require"
	_ "go.etcd.io/etcd/etcdctl/v3/ctlv3/command"
	_ "go.etcd.io/etcd/server/v3/embed"
	_ "go.etcd.io/etcd/tests/v3/framework"
	_ "go.etcd.io/etcd/tests/v3/framework/integration"
	_ "go.etcd.io/etcd/tests/v3/framework/testutils"
	_ "go.etcd.io/etcd/tests/v3/integration"
	_ "go.etcd.io/etcd/tests/v3/integration/clientv3"
)
