//go:build linux

// Package undo runs docs/guides/undo.md as it is written.
package undo

import (
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

func TestUndo(t *testing.T) {
	guide.Run(t, guide.Options{
		Page:   "../../../docs/guides/undo.md",
		Hidden: "hidden.md",
		Path:   guide.Programs(t, "etcdctl"),
		After:  `etcdctl get /registry/configmaps/shop/settings | grep -q helm && etcdctl --endpoints 127.0.0.1:3379 get /tenant-a/x | grep -q hello`,
	})
}
