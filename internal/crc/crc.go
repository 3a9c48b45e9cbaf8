// Package crc computes the checksum of data files, CRC-64/XZ. The result is that of hash/crc64 with
// the ECMA polynomial, but amd64 gets there several times as fast: each record is summed on every node.
package crc

import "hash/crc64"

var table = crc64.MakeTable(crc64.ECMA)

// Update returns the checksum of the bytes that gave sum, followed by p. That of no bytes is 0.
func Update(sum uint64, p []byte) uint64 {
	sum, rest := updateBlocks(sum, p)
	return crc64.Update(sum, table, rest)
}
