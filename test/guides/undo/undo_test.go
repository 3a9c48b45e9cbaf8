//go:build linux

// Package undo runs docs/recover/undo.md and the first sections of docs/operate/backups.md.
package undo

import (
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

func TestRetention(t *testing.T) {
	t.Parallel()
	guide.Run(t, guide.Options{
		Page:    "../../../docs/operate/backups.md",
		Section: "Check how far back you can go", Through: "Pin a moment",
		Hidden: "retention.md",
		Path:   guide.Programs(t, "etcdctl"),
		After:  `netsyctl get --at incident-4711 color | grep blue; netsyctl get --at before-upgrade color | grep red`,
	})
}

func TestUndo(t *testing.T) {
	t.Parallel()
	guide.Run(t, guide.Options{
		Page:   "../../../docs/recover/undo.md",
		Hidden: "hidden.md",
		Path:   guide.Programs(t, "etcdctl"),
		After:  `etcdctl get /registry/deployments/shop/web | grep -q helm && etcdctl --endpoints 127.0.0.1:3379 get /tenant-a/x | grep -q hello`,
	})
}
