package main

import "github.com/netsy-io/netsy/test/internal/upstream"

// target is a server that the suites can run against.
type target struct {
	program    string // its name in package tools
	args       []string
	suites     []string // packages whose tests run
	least      int      // number of tests in the suites
	flags      []string // for go test
	exceptions []upstream.Exception
}

var targets = map[string]target{
	"netsy": {program: "devserver", suites: allSuites, least: allTests, exceptions: netsyExceptions},
	// A replica forwards requests to the Primary, and serves watches from replicated records. The other suites would
	// add little, because they test kube-apiserver's cache.
	"netsy-replica": {
		program: "devserver", args: []string{"--nodes", "3", "--replica"},
		suites: etcd3Suites, least: etcd3Tests, exceptions: netsyExceptions,
	},
	"netsy-three": {
		program: "devserver", args: []string{"--nodes", "3"},
		suites: allSuites, least: allTests, exceptions: netsyExceptions,
	},
	// Since 1.38 this package tests storage compression. Its test of TLS configures etcd itself.
	"netsy-compression": {
		program: "devserver", args: []string{"--plain"}, flags: []string{"-skip=^TestTLSConnection$"},
		suites: []string{upstreamModule + "/pkg/storage/storagebackend/factory"}, least: 9,
	},
	"etcd": {program: "etcd-devserver", suites: allSuites, least: allTests},
}
