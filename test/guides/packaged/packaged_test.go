//go:build linux

// Package packaged runs a node with the settings files that the packages install.
package packaged

import (
	"path/filepath"
	"testing"

	"github.com/netsy-io/netsy/test/guides/guide"
)

func TestEncryption(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	guide.Run(t, guide.Options{Page: "encryption.md", Path: guide.Programs(t), Own: []string{"/var"}, Env: []string{"ROOT=" + root}})
}
