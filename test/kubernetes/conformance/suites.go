package main

const upstreamModule = "k8s.io/apiserver"

// modules has the directories of the modules that require another release than this one does.
var modules = map[string]string{"1.38": "../../tools/kubernetes-1.38"}

// The packages whose tests run.
var (
	etcd3Suites = []string{upstreamModule + "/pkg/storage/etcd3/..."}
	allSuites   = append(etcd3Suites, upstreamModule+"/pkg/storage/cacher/...")
)

// The number of top-level tests in 1.37's suites. A lower count means that a suite silently failed to run.
const (
	etcd3Tests = 85
	allTests   = 233
)

// suiteTimeout bounds one package's tests: the longest takes about three minutes against etcd
// on two cores.
const suiteTimeout = "20m"

// These variables pass the server's command and arguments to package testserver.
const (
	serverEnv     = "NETSY_TEST_SERVER"
	serverArgsEnv = "NETSY_TEST_SERVER_ARGS"
)
