//go:build linux

// Package quickstart runs the local part of docs/guides/one-command.md as it is written.
package quickstart

import (
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

const root = "../../.."

func TestQuickStart(t *testing.T) {
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/one-command.md", Section: "Try it locally", Hidden: "hidden.md",
		Path: guide.Programs(t, "etcdctl"),
	})
}
