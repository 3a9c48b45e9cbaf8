//go:build linux

// Package undo runs docs/guides/undo.md and retention.md as they are written.
package undo

import (
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

func TestRetention(t *testing.T) {
	t.Parallel()
	guide.Run(t, guide.Options{
		Page:   "../../../docs/guides/retention.md",
		Hidden: "retention.md",
		Path:   guide.Programs(t, "etcdctl"),
		After:  `netsyctl get --at incident-4711 color | grep blue; netsyctl get --at before-upgrade color | grep red`,
	})
}

func TestUndo(t *testing.T) {
	t.Parallel()
	guide.Run(t, guide.Options{
		Page:   "../../../docs/guides/undo.md",
		Hidden: "hidden.md",
		Path:   guide.Programs(t, "etcdctl"),
		After:  `etcdctl get /registry/deployments/shop/web | grep -q helm && etcdctl --endpoints 127.0.0.1:3379 get /tenant-a/x | grep -q hello`,
	})
}
