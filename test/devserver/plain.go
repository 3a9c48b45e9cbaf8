package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"

	"github.com/netsy-io/netsy/pkg/embed"
)

// runPlain serves one node without TLS, for tests that make their own clients from its endpoint.
func runPlain(dir string) (err error) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	free.Close()
	url := "http://" + free.Addr().String()

	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	member, err := embed.Start(ctx, embed.Config{
		Bucket:  filepath.Join(dir, "bucket"),
		DataDir: filepath.Join(dir, "data"),
		Log:     os.Stderr,
		Flags:   map[string]string{"listen-client-urls": url},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, member.Close()) }()
	if err := json.NewEncoder(os.Stdout).Encode(map[string][]string{"endpoints": {url}}); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}
