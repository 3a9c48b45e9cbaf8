package main

import (
	"slices"
	"testing"

	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto"

	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// BenchmarkMicroBuffer measures gRPC's encoding of one follow stream message with 40 records of 1 KiB.
func BenchmarkMicroBuffer(b *testing.B) {
	records := slices.Repeat([][]byte{make([]byte, 1<<10)}, 40)
	msg := &pb.FollowResponse{Message: &pb.FollowResponse_Append{Append: &pb.Append{Records: records}}}
	codec := encoding.GetCodecV2("proto")
	for b.Loop() {
		data, err := codec.Marshal(msg)
		if err != nil || data.Len() < 40<<10 {
			b.Fatalf("%d bytes: %v", data.Len(), err)
		}
		data.Free()
	}
}
