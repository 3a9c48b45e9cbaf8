package main

import "github.com/netsy-io/netsy/test/internal/upstream"

// target is a server that the suites can run against.
type target struct {
	program    string   // its name in package tools
	args       []string // of the program
	suites     []string // packages whose tests run
	least      int      // how many tests those have
	exceptions []upstream.Exception
}

var targets = map[string]target{
	"netsy": {program: "devserver", suites: allSuites, least: allTests, exceptions: netsyExceptions},
	// All that a client says to a node that isn't the Primary is forwarded, and all that it watches
	// is what that node follows. The other suites would add little: they test the cache above.
	"netsy-replica": {
		program: "devserver", args: []string{"--nodes", "3", "--replica"},
		suites: etcd3Suites, least: etcd3Tests, exceptions: netsyExceptions,
	},
	"netsy-three": {
		program: "devserver", args: []string{"--nodes", "3"},
		suites: allSuites, least: allTests, exceptions: netsyExceptions,
	},
	"etcd": {program: "etcd-devserver", suites: allSuites, least: allTests},
}
