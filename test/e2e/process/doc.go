// Package process tests how the real binaries start, stop and report: bad settings, secrets in their
// output, the service manager, sleeping and embedding. test/e2e/faults has the faults under load.
//
// NETSY_TEST_KEEP=DIR keeps every cluster's files below DIR. Linux only.
package process
