package main

import "github.com/netsy-io/netsy/test/internal/upstream"

// packages are the parts of test/integration that exercise storage.
var packages = []string{"namespace", "etcd", "garbagecollector", "controlplane/transformation", "apiserver", "controlplane"}

// exceptions are the tests that may fail on Netsy, each with its reason.
var exceptions []upstream.Exception
