// Package migration tests migration from etcd to Netsy and back. Real etcd servers write and read the files: 3.6 in
// process, and 3.5 as a subprocess and through testdata.
package migration
