// Package partial runs a real kube-apiserver on three netsy-node --bucket processes and an S3 server, while one machine
// after the other partly fails. It needs Linux, and the privilege to mount.
//
//	.ci/run partial-failures                                                # about 13 minutes
//	make test-suite SUITE=e2e/partial TESTFLAGS='-v -first 9 -failures 3'   # failures 9 to 11
//
// A scaling group deletes a machine with its disk as soon as /keepz fails. Otherwise it sends SIGTERM, and deletes the
// disk only after exit status 0. The test prints each failure's stall: the longest time in which no write succeeded
// within a second.
package partial
