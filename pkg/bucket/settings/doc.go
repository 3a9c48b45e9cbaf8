// Package settings keeps a cluster's settings in its bucket, so that they outlive every machine.
//
// One Document holds the Record of the settings that were set explicitly, and a report from each process of what its
// own cluster file and flags say. A process takes part in three ways:
//
//   - At its start it calls Read and Start, which fixes the settings that can't change while it runs.
//   - Periodically it calls Update to store its report, and Settle to derive the Record from all reports. There is no
//     leader: every process applies the same rule, and the write is conditional.
//   - After each read it calls Follow, which returns the settings that it uses.
//
// Only store.go makes requests. The rules are pure functions, and DESIGN.md has their reasons.
package settings
