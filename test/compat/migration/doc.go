// Package migration tests migration from etcd to Netsy and back. Real etcd servers write and read the files: 3.6,
// and 3.5, which also wrote the files in testdata.
package migration
