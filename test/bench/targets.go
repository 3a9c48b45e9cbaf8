package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// kind is a kind of target.
type kind struct {
	name, base, what string
	start            func(ctx context.Context, b *builds, k kind, dir string) (*target, error)
	source           string // of Netsy's: where it is
}

// kinds are the targets there are, in the order of the tables. Each is compared with
// etcd of as many members, and each member is a process.
var kinds = []kind{
	{noopName, "etcd", "answers the etcd API from nothing: what gRPC and TLS allow", noopServer, ""},
	{"etcd", "etcd", "etcd, one member", etcdMembers(1), ""},
	{kineName, "etcd", "kine on SQLite", kine, ""},
	{"netsy", "etcd", "Netsy, one node on a directory", netsyNodes(1, inDirectory), here},
	{"netsy-s3", "etcd", "Netsy, one node on an S3 server", netsyNodes(1, onS3), here},
	{"t4-s3", "etcd", "T4, one node on an S3 server", t4(1), ""},
	{"etcd-3", "etcd-3", "etcd, three members", etcdMembers(3), ""},
	{"netsy-3", "etcd-3", "Netsy, three nodes on a directory", netsyNodes(3, inDirectory), here},
	{"netsy-3-s3", "etcd-3", "Netsy, three nodes on an S3 server", netsyNodes(3, onS3), here},
	{"t4-3-s3", "etcd-3", "T4, three nodes on an S3 server", t4(3), ""},
}

// kindsBeside are Netsy of another source, which -beside names.
func kindsBeside(source string) []kind {
	return []kind{
		{"beside", "etcd", "the other Netsy, one node on a directory", netsyNodes(1, inDirectory), source},
		{"beside-s3", "etcd", "the other Netsy, one node on an S3 server", netsyNodes(1, onS3), source},
		{"beside-3", "etcd-3", "the other Netsy, three nodes on a directory", netsyNodes(3, inDirectory), source},
	}
}

// kinds are those that are asked for.
func (o options) kinds() (ks []kind) {
	for _, k := range o.known() {
		if contains(o.targets, k.name) {
			ks = append(ks, k)
		}
	}
	return ks
}

func (o options) known() []kind {
	if o.beside == "" {
		return kinds
	}
	return slices.Concat(kinds, kindsBeside(o.beside))
}

func kindNames(ks []kind) (names []string) {
	for _, k := range ks {
		names = append(names, k.name)
	}
	return names
}

// fresh starts a target with nothing in it; end ends it and removes what it kept.
func (b *builds) fresh(ctx context.Context, k kind) (*target, error) {
	return b.freshIn(ctx, k, b.dir)
}

func (b *builds) freshIn(ctx context.Context, k kind, parent string) (*target, error) {
	say("starting %s: %s", k.name, k.what)
	b.started++
	dir := filepath.Join(parent, fmt.Sprintf("%s-%d", k.name, b.started))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	t, err := k.start(ctx, b, k, dir)
	if t != nil {
		t.dir = dir
	}
	if err != nil {
		if t != nil {
			t.end()
		}
		return nil, fmt.Errorf("starting %s: %w", k.name, err)
	}
	return t, nil
}

func (t *target) end() {
	if err := t.stop(); err != nil {
		say("stopping %s: %v", t.name, err)
	}
	for _, dir := range []string{t.dir, t.bucket} {
		if dir == "" {
			continue
		}
		if err := os.RemoveAll(dir); err != nil {
			say("removing the data of %s: %v", t.name, err)
		}
	}
}

// startAll starts one target of each kind. After an error it returns those that run.
func startAll(ctx context.Context, b *builds, ks []kind) (ts []*target, err error) {
	for _, k := range ks {
		t, err := b.fresh(ctx, k)
		if err != nil {
			return ts, err
		}
		ts = append(ts, t)
	}
	return ts, nil
}

func endAll(ts []*target) {
	for _, t := range ts {
		t.end()
	}
}

// checkNames says which of the names there isn't.
func checkNames(flag string, names, known []string) error {
	for _, n := range names {
		if !slices.Contains(known, n) {
			return fmt.Errorf("-%s: there is no %q; there are %s", flag, n, strings.Join(known, ", "))
		}
	}
	return nil
}
