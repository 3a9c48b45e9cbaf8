//go:build integration

package integration

import (
	"os"

	"go.etcd.io/etcd/client/pkg/v3/testutil"
)

// BeforeTest is like etcd's, but without gRPC logging or the goroutine leak check, which would skip later tests after a
// test's own client leaked.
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
