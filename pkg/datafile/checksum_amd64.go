//go:build !purego

package datafile

import (
	"hash/crc64"

	"golang.org/x/sys/cpu"
)

// Package crc64 uses only tables, which take about as long as decompressing the same bytes. So long
// inputs are first folded with carry-less multiplication, as package crc32 does.

// foldBlock is the number of bytes that are folded at a time, as four lanes of two words.
const foldBlock = 64

// foldFactors move the two words of a lane forward by one block. Each exponent is lowered by one,
// because the product of two bit-reversed words is shifted by a bit.
var foldFactors = [2]uint64{powerOfX(8*foldBlock + 64 - 1), powerOfX(8*foldBlock - 1)}

func powerOfX(n int) uint64 {
	const one, x = 1 << 63, 1 << 62
	power := uint64(one)
	for range n {
		power = multiply(power, x)
	}
	return power
}

func checksum(b []byte) uint64 {
	if len(b) < 2*foldBlock || !cpu.X86.HasPCLMULQDQ {
		return crc64.Checksum(b, crcTable)
	}
	var rest [2 * foldBlock]byte
	whole := len(b) - len(b)%foldBlock
	fold((*[foldBlock]byte)(rest[:]), b[:whole], &foldFactors)
	tail := copy(rest[foldBlock:], b[whole:])
	const noInitialValue = ^uint64(0) // Update inverts it
	return crc64.Update(noInitialValue, crcTable, rest[:foldBlock+tail])
}

// fold reduces two or more whole blocks, and the CRC's initial value, to one block with the same
// remainder.
//
//go:noescape
func fold(to *[foldBlock]byte, blocks []byte, factors *[2]uint64)
