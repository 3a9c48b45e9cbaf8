// Package upgrade upgrades a cluster from each release to this version and downgrades it again, under load, following
// docs/guides/upgrade.md. build.sh first builds the releases' binaries. Linux only.
package upgrade
