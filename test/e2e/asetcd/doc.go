// Package asetcd runs netsy-node under the name etcd, with etcd's flags and variables, and talks to it with etcd's client.
package asetcd
