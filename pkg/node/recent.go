package node

import (
	"github.com/netsy-io/netsy/pkg/datafile"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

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
