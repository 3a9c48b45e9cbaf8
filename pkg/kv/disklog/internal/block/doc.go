// Package block is the format in which a node stores its history in SQLite. It knows nothing of the store around it.
//
// A history is two [Tables] of [Block] rows: one with the records' keys and revisions, and one with their values. Both are in the
// order of the records' positions ([Pos]). A [Writer] appends records. A [Reader] yields each record's [Entry], and reads a
// value only on request. [RemoveKeys] and [RemoveAfter] rewrite blocks without some of their records.
//
// Every block has a checksum, which a [Cursor] verifies before anything is decoded. Damage is reported as
// [sqlfile.ErrCorrupt]. The caller owns the transactions, and stores the [Counts] together with the blocks.
//
// DESIGN.md describes the encoding.
package block
