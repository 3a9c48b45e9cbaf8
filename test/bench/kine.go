package main

import (
	"context"
	"os/exec"
)

const kineName = "kine"

// kine starts the pinned kine with its own defaults, on SQLite.
func kine(ctx context.Context, b *builds, t *target) error {
	bin, err := b.tool("kine")
	if err != nil {
		return err
	}
	cert, key, err := t.selfSigned()
	if err != nil {
		return err
	}
	addrs, err := freeAddrs(1)
	if err != nil {
		return err
	}
	err = t.add(addrs[0], exec.Command(bin, "--listen-address", "tcp://"+addrs[0], "--metrics-bind-address", "0",
		"--server-cert-file", cert, "--server-key-file", key))
	if err != nil {
		return err
	}
	t.dataDirs[0] = "db" // below its working directory
	return awaitListening(ctx, addrs[0])
}
