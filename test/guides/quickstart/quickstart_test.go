//go:build linux

// Package quickstart runs the README's demonstration, the local part of docs/start/quick-start.md, and
// docs/internals/inspect.md, as they are written.
package quickstart

import (
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

const root = "../../.."

func TestREADME(t *testing.T) {
	guide.Run(t, guide.Options{
		Page: root + "/README.md", Section: "Lose a disk, undo a deletion", Hidden: "readme-hidden.md", Path: guide.Programs(t, "etcdctl"),
	})
}

func TestQuickStart(t *testing.T) {
	guide.Run(t, guide.Options{
		Page: root + "/docs/start/quick-start.md", Section: "Try it locally", Hidden: "hidden.md",
		Path: guide.Programs(t, "etcdctl"),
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
		Page: root + "/docs/internals/inspect.md", Path: guide.Programs(t, "etcdctl"), Before: twoWrites,
	})
}
