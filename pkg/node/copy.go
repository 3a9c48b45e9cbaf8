package node

import (
	"io"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/datafile"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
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
	if ring, err := keyring.Of(ctx, p.n.o.Store); err == nil {
		keys = ring.Document().Bytes()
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
