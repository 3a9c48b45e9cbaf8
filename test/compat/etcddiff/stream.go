package etcddiff

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// streamRequest asks for a range by RangeStream, which came with etcd 3.7.
type streamRequest struct{ *pb.RangeRequest }

// rangeStream merges the parts of the answer, as protobuf does. The generated code is 3.6's: ResponseOp has the one
// field of a RangeStreamResponse, under the same number.
func (s *server) rangeStream(ctx context.Context, req *pb.RangeRequest) (*pb.RangeResponse, error) {
	stream, err := s.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/etcdserverpb.KV/RangeStream")
	if err != nil {
		return nil, err
	}
	if err := errors.Join(stream.SendMsg(req), stream.CloseSend()); err != nil {
		return nil, err
	}
	var all pb.RangeResponse
	for {
		var part pb.ResponseOp
		if err := stream.RecvMsg(&part); errors.Is(err, io.EOF) {
			return &all, nil
		} else if err != nil {
			return nil, err
		}
		b, err := part.GetResponseRange().Marshal()
		if err = errors.Join(err, all.Unmarshal(b)); err != nil {
			return nil, err
		}
	}
}

// startEtcdProcess runs an empty etcd. It listens on sockets in dir, so that no port is needed.
func startEtcdProcess(ctx context.Context, binary, dir string) (*server, error) {
	const client, peer = "unix://client", "unix://peer"
	cmd := exec.Command(binary, "--data-dir", "data", "--unsafe-no-fsync", "--log-level", "error",
		"--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	cmd.Dir = dir
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop := func() error {
		err := cmd.Process.Kill()
		_ = cmd.Wait() // only reports the kill
		return err
	}
	s, err := connect(access{Endpoints: []string{"unix://" + dir + "/client"}}, stop)
	if err != nil {
		return nil, err
	}
	if _, err := s.KV.Range(ctx, everything, grpc.WaitForReady(true)); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", binary, err), s.close())
	}
	return s, nil
}
