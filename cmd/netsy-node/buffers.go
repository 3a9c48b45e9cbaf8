package main

import (
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

// gRPC clears a whole buffer for each message that it sends or receives, and its own pool has no size between 32 KiB
// and 1 MiB. With a size for each power of two, a batch of 40 writes of 1 KiB is encoded in 5 µs instead of 45
// (BenchmarkMicroBuffer). The pool of gRPC's codec can only be set for the whole process, so the program sets it, and
// not a package that others may import.
func init() {
	var sizes []int
	for size := 256; size <= 4<<20; size *= 2 {
		sizes = append(sizes, size)
	}
	experimental.SetDefaultBufferPool(mem.NewTieredBufferPool(sizes...))
}
