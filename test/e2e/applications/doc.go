// Package applications tests real programs that store their data in etcd. Each runs against a three-node cluster whose
// Primary is killed during the test.
package applications
