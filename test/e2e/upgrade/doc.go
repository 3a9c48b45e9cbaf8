// Package upgrade turns a cluster of a release, commit a438b3d or the earlier b69de55, into one of this version, and
// back, in the order of docs/guides/upgrade.md and under load. build.sh builds the releases'
// programs first; without them the tests are skipped. Linux only.
package upgrade
