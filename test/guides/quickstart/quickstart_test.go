//go:build linux

// Package quickstart runs the local part of docs/guides/one-command.md, and inspect.md, as they are written.
package quickstart

import (
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

const root = "../../.."

// undo follows the README's example, on a directory bucket.
const undo = `
netsy-node --bucket ./bucket --data-dir ./data >> node.log 2>&1 &
ready
etcdctl put hello world
[ "$(etcdctl del hello)" = 1 ]
netsyctl --bucket ./bucket undo hello --yes
[ "$(etcdctl get hello --print-value-only)" = world ]
`

func TestQuickStart(t *testing.T) {
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/one-command.md", Section: "Try it locally", Hidden: "hidden.md",
		Path: guide.Programs(t, "etcdctl"), After: undo,
	})
}

// twoWrites leaves the bucket as the quick start's first steps do.
const twoWrites = `
netsy-node --bucket ./bucket --data-dir ./data --node-id laptop >> node.log 2>&1 &
curl -fs --retry 60 --retry-delay 1 --retry-connrefused localhost:8080/readyz
etcdctl put greeting/en hello
etcdctl put greeting/fr bonjour
`

func TestInspect(t *testing.T) {
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/inspect.md", Path: guide.Programs(t, "etcdctl"), Before: twoWrites,
	})
}
