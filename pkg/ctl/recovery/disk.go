package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Disk describes a node's disk, apart from its records.
type Disk struct {
	NodeID   string
	Promised record.Epoch // the highest epoch that the node has seen
	Damage   string       // why the node marked its database as damaged, if it did
	Keyring  []byte       // the node's copy of the keyring; empty if it has no master key
}

// ReadNode passes the records of a running node, which need not be ready, to a sink.
func ReadNode(ctx context.Context, client peerpb.PeerClient, to snapshot.Sink) (Disk, error) {
	state, err := client.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
	if err != nil {
		return Disk{}, err
	}
	if state.GetTail().GetRevision() == 0 {
		return Disk{}, errNoRecords
	}
	disk := Disk{NodeID: state.GetNodeId(), Promised: record.Epoch(state.GetPromisedEpoch())}
	if disk.Keyring, err = receive(ctx, client, to); err != nil {
		return Disk{}, fmt.Errorf("copying its records: %w", err)
	}
	return disk, nil
}

// ReadDir passes the records in a node's data directory to a sink. It reads a private copy in the directory temp.
func ReadDir(ctx context.Context, dir, temp string, to snapshot.Sink) (Disk, error) {
	s, err := disklog.Salvage(ctx, dir, temp)
	if err != nil {
		return Disk{}, err
	}
	defer s.Close() // closing only removes the private copy, so the error is ignored
	if s.Tail().Revision == 0 {
		return Disk{}, errNoRecords
	}
	disk := Disk{NodeID: s.NodeID, Promised: s.ElectionState().Promised, Damage: s.Damage}
	if disk.Keyring, err = os.ReadFile(filepath.Join(dir, keyring.Key)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Disk{}, err
	}
	if err := snapshot.DiskRecords(s.EachStored).Into(ctx, to); err != nil {
		return Disk{}, fmt.Errorf("copying its records: %w", err)
	}
	return disk, nil
}

var errNoRecords = errors.New("it holds no record: try another node's disk")

// receive passes a node's records to a sink. It returns the node's keyring, if any.
func receive(ctx context.Context, client peerpb.PeerClient, to snapshot.Sink) (keys []byte, err error) {
	var records snapshot.DiskRecords = func(ctx context.Context, fn func(*record.Record, record.Revision) error) (err error) {
		keys, err = eachRecord(ctx, client, fn)
		return err
	}
	err = records.Into(ctx, to)
	return keys, err
}

// eachRecord streams a node's records, and passes each record and the purged revision to fn, as snapshot.DiskRecords
// requires. It returns the node's keyring, if any.
func eachRecord(ctx context.Context, client peerpb.PeerClient, fn func(*record.Record, record.Revision) error) (keys []byte, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := client.CopyRecords(ctx, &peerpb.CopyRecordsRequest{})
	if err != nil {
		return nil, err
	}
	for {
		msg, err := stream.Recv()
		if err == io.EOF {
			return keys, nil
		}
		if status.Code(err) == codes.Unimplemented {
			return nil, errors.New("its version can't send its records: upgrade it, keeping its data directory")
		}
		if err != nil {
			return nil, err
		}
		keys = append(keys, msg.Keyring...)
		for _, b := range msg.Records {
			rec, err := datafile.DecodeRecord(b)
			if err == nil {
				err = fn(&rec, record.Revision(msg.PurgedRevision))
			}
			if err != nil {
				return nil, err
			}
		}
	}
}
