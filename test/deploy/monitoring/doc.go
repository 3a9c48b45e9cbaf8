// Package monitoring checks the dashboard and the alerts of deploy/monitoring, and etcd's stock alerts, with the
// programs prometheus and promtool. Prometheus scrapes a real cluster. Every query must name only metrics, labels and
// label values that exist, and must get an answer. The rules must pass their rule tests.
//
// picture_test.go draws the picture of the dashboard in docs/images.
package monitoring
