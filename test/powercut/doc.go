// Package powercut tests what Netsy's files hold after a power cut.
//
// A scenario runs once on a [Disk], a FUSE file system that records every write, change of a name and fsync in a
// [Trace]. The test then cuts the trace short at many points, lets a seed decide which unsynced changes survive, and
// opens the resulting directory. It must find everything that was acknowledged, and no damage.
//
// The disk promises only this:
//   - The fsync of a file keeps its bytes, size and modification time, but not its name.
//   - The fsync of a directory keeps the names in it.
//   - A sector of 512 bytes is written whole, and a rename replaces its target in one step.
//
// Any other sector, size or name may be kept or lost, in any order. Common file systems promise more.
//
// The cuts follow from the seed, which is 1 unless -seed gives another. A trace may still differ between runs where
// Netsy works in the background, so set NETSY_TEST_KEEP to keep the directory on which a test fails.
// NETSY_TEST_ALL=true makes twenty times as many cuts.
package powercut
