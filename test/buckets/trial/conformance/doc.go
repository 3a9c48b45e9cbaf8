// Package conformance holds the tests that make test-bucket runs on the bucket alone, before it starts any cluster.
package conformance
