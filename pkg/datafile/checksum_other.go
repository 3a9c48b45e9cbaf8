//go:build !amd64 || purego

package datafile

import "hash/crc64"

func checksum(b []byte) uint64 { return crc64.Checksum(b, crcTable) }
