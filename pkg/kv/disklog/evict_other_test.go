//go:build !linux

package disklog

import "testing"

func evict(t testing.TB, path string) { t.Logf("%s stays in the kernel's cache on this system", path) }
