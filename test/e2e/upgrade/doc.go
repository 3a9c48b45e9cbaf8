// Package upgrade turns a cluster of each released commit into one of this version, and back, in the order of
// docs/guides/upgrade.md and under load. build.sh builds the releases' programs first. Linux only.
package upgrade
