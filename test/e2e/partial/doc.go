// Package partial runs a real kube-apiserver on three netsy-node --bucket processes and an S3 server, while one machine
// after the other partly fails. It needs Linux, and the privilege to mount. docs/testing.md says how to run it.
package partial
