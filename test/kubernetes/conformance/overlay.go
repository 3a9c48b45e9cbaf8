package main

import (
	"path/filepath"

	"github.com/netsy-io/netsy/test/internal/upstream"
)

const (
	seamPath   = "pkg/storage/etcd3/testserver" // the one package that is replaced, in upstreamModule
	seamSource = "testserver"                   // by the files of this directory
)

// writeOverlay writes a `go test -overlay` file into dir, and returns its path. The overlay replaces the package at
// seamPath in tree with the files in seamSource.
func writeOverlay(tree, dir string) (string, error) {
	replace := map[string]string{}
	theirs, err := upstream.GoFiles(filepath.Join(tree, seamPath))
	if err != nil {
		return "", err
	}
	for _, file := range theirs {
		replace[file] = "" // gone, unless replaced below
	}
	ours, err := upstream.GoFiles(seamSource)
	if err != nil {
		return "", err
	}
	for _, file := range ours {
		replace[filepath.Join(tree, seamPath, filepath.Base(file))] = file
	}
	return upstream.WriteOverlay(replace, dir)
}
