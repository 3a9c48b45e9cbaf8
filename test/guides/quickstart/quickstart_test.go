//go:build linux

// Package quickstart runs docs/guides/quick-start.md as it is written.
package quickstart

import (
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

const root = "../../.."

func TestQuickStart(t *testing.T) {
	guide.Run(t, guide.Options{
		Page: root + "/docs/guides/quick-start.md", Hidden: "hidden.md",
		Path: guide.Programs(t, "etcdctl"),
	})
}
