package node

import (
	"cmp"
	"context"
	"io"

	"github.com/netsy-io/netsy/pkg/datafile"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// copyMessageBytes is the size at which a message of CopyRecords is sent.
const copyMessageBytes = 1 << 20

// CopyRecords streams all stored records, so that a lost bucket can be rebuilt.
func (p peerNode) CopyRecords(stream pb.Peer_CopyRecordsServer) error {
	ctx := stream.Context()
	c, err := p.n.mvcc.CopyStored(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	var keys []byte // lets the rebuilt bucket be encrypted too
	if ring := p.n.o.Keyring; ring != nil {
		keys = ring.Bytes()
	}
	for done := false; !done; keys = nil {
		msg := &pb.CopyRecordsResponse{PurgedRevision: int64(c.Base()), Keyring: keys}
		for size := 0; size < copyMessageBytes; {
			r, err := c.Next(ctx)
			if done = err == io.EOF; done {
				break
			}
			if err != nil {
				return err
			}
			b := datafile.AppendRecord(nil, r)
			msg.Records, size = append(msg.Records, b), size+len(b)
		}
		if err := stream.Send(msg); err != nil {
			return err
		}
	}
	return nil
}

// CopyRecordsAfter sends the committed records after a position, for a reader that has the earlier ones from the bucket.
func (p peerNode) CopyRecordsAfter(after record.Pos, stream pb.Peer_CopyRecordsServer) error {
	msg, size := &pb.CopyRecordsResponse{}, 0
	err := p.n.mvcc.RecordsAfter(stream.Context(), after, func(r *record.Record) error {
		b := datafile.AppendRecord(nil, r)
		if msg.Records, size = append(msg.Records, b), size+len(b); size < copyMessageBytes {
			return nil
		}
		full := msg
		msg, size = &pb.CopyRecordsResponse{}, 0
		return stream.Send(full)
	})
	if err != nil {
		return err
	}
	return stream.Send(msg)
}

// healerServer extends GetNodeState with the checksums and the cluster.json that other nodes' healers request.
type healerServer struct {
	pb.PeerServer
	n *Node
}

// GetNodeState reads the state last, because the node may begin to stop while it computes a checksum.
func (s healerServer) GetNodeState(ctx context.Context, request *pb.GetNodeStateRequest) (*pb.NodeState, error) {
	var summed *pb.Copy
	var cluster []byte
	if request.GetSumAt() != nil {
		summed = s.n.healer.ReportAt(ctx, request)
	}
	if request.GetReadCluster() {
		c, err := s.n.ownCluster(ctx)
		if err == nil {
			cluster, err = c.Document()
		}
		if err != nil {
			return nil, err
		}
	}
	state, err := s.PeerServer.GetNodeState(ctx, request)
	if err != nil {
		return nil, err
	}
	state.Copy, state.ClusterJson = cmp.Or(summed, state.Copy), cluster
	return state, nil
}
