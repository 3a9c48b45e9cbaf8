package crc

import (
	"hash/crc64"

	"golang.org/x/sys/cpu"
)

const blockSize = 16

// updateBlocks is Update for the whole blocks of p. Carry-less multiplication folds them into one with the same
// remainder (Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ Instruction", Intel, 2009).
func updateBlocks(sum uint64, p []byte) (_ uint64, rest []byte) {
	n := len(p) - len(p)%blockSize
	if n < 2*blockSize || !cpu.X86.HasPCLMULQDQ {
		return sum, p
	}
	var folded [blockSize]byte
	fold(&folded, ^sum, &factors, p[:n])
	return crc64.Update(^uint64(0), table, folded[:]), p[n:] // hash/crc64 inverts the sum that it is given
}

// factors move the two halves of a block on by one block. Each lacks one x, which a product of reflected numbers gains.
var factors = [2]uint64{powerOfX(8*blockSize + 63), powerOfX(8*blockSize - 1)}

// powerOfX is x^n modulo the polynomial, reflected.
func powerOfX(n int) uint64 {
	r := uint64(1) << 63
	for range n {
		r = r>>1 ^ (r&1)*crc64.ECMA
	}
	return r
}

// fold takes two whole blocks or more, and the remainder of what came before them.
//
//go:noescape
func fold(to *[blockSize]byte, remainder uint64, factors *[2]uint64, blocks []byte)
