//go:build race

package elector

import "runtime"

// Go's race detector can crash when two threads run timers of one bubble at once (go.dev/issue/78156).
func init() { runtime.GOMAXPROCS(1) }
