package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/record"
)

// Disk is everything that one node's disk holds: keys, leases, users and quotas.
type Disk struct {
	*snapshot.Draft // a finished draft, which the caller must close
	NodeID          string
	Promised        record.Epoch // the highest epoch that the node has seen
	Damage          string       // why the node marked its database as damaged, if it did
	Keyring         []byte       // the node's copy of the keyring; empty if it has no master key
}

// ReadNode copies the disk of a running node, which need not be ready. The draft is created in the directory temp.
func ReadNode(ctx context.Context, client peerpb.PeerClient, temp string) (Disk, error) {
	state, err := client.GetNodeState(ctx, &peerpb.GetNodeStateRequest{})
	if err != nil {
		return Disk{}, err
	}
	if state.GetTail().GetRevision() == 0 {
		return Disk{}, errNoRecords
	}
	disk := Disk{NodeID: state.GetNodeId(), Promised: record.Epoch(state.GetPromisedEpoch())}
	disk.Draft, err = fill(temp, func(d *snapshot.Draft) (purged record.Revision, err error) {
		purged, disk.Keyring, err = receive(ctx, client, d)
		return purged, err
	})
	return disk, err
}

// ReadDir reads a node's data directory without modifying it. The draft and a private copy of dir are created in the
// directory temp.
func ReadDir(ctx context.Context, dir, temp string) (Disk, error) {
	s, err := mvcc.Salvage(ctx, dir, temp)
	if err != nil {
		return Disk{}, err
	}
	defer s.Close() // closing only removes the private copy, so the error is ignored
	if s.Tail().Revision == 0 {
		return Disk{}, errNoRecords
	}
	records, err := s.CopyStored(ctx)
	if err != nil {
		return Disk{}, err
	}
	defer records.Close()
	disk := Disk{NodeID: s.NodeID, Promised: s.ElectionState().Promised, Damage: s.Damage}
	if disk.Keyring, err = os.ReadFile(filepath.Join(dir, keyring.Key)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Disk{}, err
	}
	disk.Draft, err = fill(temp, func(d *snapshot.Draft) (record.Revision, error) {
		for {
			r, err := records.Next(ctx)
			if err == io.EOF {
				return records.Base(), nil
			}
			if err == nil {
				err = d.Write(r)
			}
			if err != nil {
				return 0, err
			}
		}
	})
	return disk, err
}

var errNoRecords = errors.New("it holds no record: try another node's disk")

// fill creates a draft, adds records to it with the given callback, and finishes the draft. The callback returns the
// purged revision.
func fill(temp string, write func(*snapshot.Draft) (record.Revision, error)) (*snapshot.Draft, error) {
	d, err := snapshot.NewDraft(temp)
	if err != nil {
		return nil, err
	}
	purged, err := write(d)
	if err == nil {
		_, err = d.Finish(datafile.Header{LeaderID: "rescue", CreatedAt: time.Now().UTC(), Purged: purged})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("copying its records: %w", err), d.Close())
	}
	return d, nil
}
