// Package upgrade upgrades a cluster from the last release to this version and downgrades it again, under load,
// following docs/operate/upgrade.md. Clusters of earlier releases are stopped as a whole, and their data must open.
// build.sh first builds the releases' binaries. Linux only.
package upgrade
