package datafile

import "hash/crc64"

// crcTable selects CRC-64/XZ, the checksum of data files.
var crcTable = crc64.MakeTable(crc64.ECMA)

// extendChecksum returns the checksum of some earlier bytes followed by b, given the checksum of the earlier bytes and
// the checksum of b. This avoids a second pass over each record to compute the footer's checksum (see
// BenchmarkExtendChecksum).
//
// A CRC is the remainder of a polynomial over GF(2). Appending n bytes multiplies the remainder by x^(8n), and adds the
// remainder of the new bytes.
func extendChecksum(before uint64, b []byte, ofB uint64) uint64 {
	for digit, n := 0, len(b); n > 0; digit, n = digit+1, n>>8 {
		before = multiply(before, shifts[digit][n&0xff])
	}
	return before ^ ofB
}

// shifts[d][n] is the factor for appending n×256^d bytes. Four digits cover MaxRecordSize.
var shifts = func() (table [4][256]uint64) {
	const one = 1 << 63 // the highest bit stands for x^0
	step := uint64(one >> 8)
	for d := range table {
		power := uint64(one)
		for n := range table[d] {
			table[d][n], power = power, multiply(power, step)
		}
		step = power
	}
	return table
}()

// multiply returns the product of two remainders, modulo the CRC's polynomial.
func multiply(a, b uint64) (product uint64) {
	for ; a != 0; a <<= 1 {
		product ^= b & -(a >> 63)
		b = b>>1 ^ crc64.ECMA&-(b&1)
	}
	return product
}
