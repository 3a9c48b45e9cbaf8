//go:build !amd64

package crc

func updateBlocks(sum uint64, p []byte) (_ uint64, rest []byte) { return sum, p }
