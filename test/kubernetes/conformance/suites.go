package main

const upstreamModule = "k8s.io/apiserver"

// The packages whose tests run.
var (
	etcd3Suites = []string{upstreamModule + "/pkg/storage/etcd3/..."}
	allSuites   = append(etcd3Suites, upstreamModule+"/pkg/storage/cacher/...")
)

// How many tests, subtests apart, the suites of this version have: fewer means that a suite was
// lost on the way, which would pass unnoticed otherwise.
const (
	etcd3Tests = 85
	allTests   = 233
)

// suiteTimeout bounds one package's tests: the longest takes about three minutes against etcd
// on two cores.
const suiteTimeout = "20m"

// How package testserver learns which command to run, and with which arguments.
const (
	serverEnv     = "NETSY_TEST_SERVER"
	serverArgsEnv = "NETSY_TEST_SERVER_ARGS"
)
