//go:build integration

package integration

import (
	"os"

	"go.etcd.io/etcd/client/pkg/v3/testutil"
)

// BeforeTest prepares a test as etcd's does, but for its looking for goroutines that the test's own
// client has left, at which it would skip the next tests, and for its log of all that gRPC does.
func BeforeTest(t testutil.TB, opts ...TestOption) {
	t.Helper()
	if insideTestContext {
		t.Fatal("BeforeTest was called already")
	}
	if newTestOptions(opts...).failpoint != nil {
		t.Skip("the server under test has no failpoints")
	}
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		insideTestContext = false
		if err := os.Chdir(dir); err != nil {
			t.Error(err)
		}
	})
	insideTestContext = true
	if err := os.Chdir(t.TempDir()); err != nil {
		t.Fatal(err)
	}
}
