package etcdapi

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/record"
)

// Snapshot sends the node's committed state as a file that etcd can restore, and its SHA-256.
func (s *maintenanceServer) Snapshot(_ *pb.SnapshotRequest, stream pb.Maintenance_SnapshotServer) error {
	ctx := stream.Context()
	return toStatus(ctx, s.whileServing(ctx, func(ctx context.Context) error {
		f, size, header, err := s.spool(ctx)
		if err != nil {
			return err
		}
		defer f.Close()
		// Check again, because the file may hold a later state than the one that admitted the call.
		if err := accessTo(s.o.Backend.Store().Snapshot(), auth.CallerOf(ctx)).Root(); err != nil {
			return err
		}
		return sendFile(ctx, stream, f, size, header)
	}))
}

// spool writes a snapshot to a temporary file that is deleted when it is closed. Snapshots are written one at a time,
// so that the check for free space accounts for earlier snapshots. They are sent concurrently, so that no client waits
// for a slower client.
func (s *maintenanceServer) spool(ctx context.Context) (_ *os.File, size int64, _ *pb.ResponseHeader, _ error) {
	select {
	case s.spooling <- struct{}{}:
		defer func() { <-s.spooling }()
	case <-ctx.Done():
		return nil, 0, nil, ctx.Err()
	}
	store := s.o.Backend.Store()
	if err := roomFor(ctx, store); err != nil {
		return nil, 0, nil, err
	}
	c, err := store.Copy(ctx, 0)
	if err != nil {
		return nil, 0, nil, err
	}
	defer c.Close()
	f, sum, err := etcdsnap.Spool(ctx, store.Dir(), source{ctx, c}, etcdsnap.ExportOptions{Trimmed: c.Trimmed})
	return f, sum.Size, s.header(c.Revision), err
}

func roomFor(ctx context.Context, store *mvcc.Store) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(store.Dir(), &fs); err != nil {
		return err
	}
	uncompressed, err := store.RecordBytes(ctx, 1, store.Tail().Revision)
	if err != nil {
		return err
	}
	_, used := store.Size()
	return enoughRoom(int64(fs.Bavail)*int64(fs.Bsize), max(used, int64(uncompressed)))
}

// enoughRoom checks that a snapshot leaves enough disk space for the store. etcd's format leaves up to half of each
// page empty, so a snapshot may be twice the size of the store's data.
func enoughRoom(free, used int64) error {
	if free/3 < used {
		return status.Errorf(codes.ResourceExhausted, "netsy: a snapshot needs %d MB on the node's disk for a while, and only %d MB are free: "+
			"ask another node, or use netsyctl export etcd", 3*used>>20, free>>20)
	}
	return nil
}

const (
	// snapshotPiece is the number of snapshot bytes in each message.
	snapshotPiece = 256 << 10
	// snapshotStallTimeout is how long a client may stall before its snapshot is aborted to free the disk space.
	snapshotStallTimeout = 5 * time.Minute
)

var errSnapshotStalled = status.Errorf(codes.Aborted,
	"netsy: the snapshot was aborted because its client read nothing for %v: take another", snapshotStallTimeout)

// sendFile sends the contents of f, followed by their hash. If the client stalls, it closes f to free the disk space. A
// blocked Send can't be interrupted, but without the file a stalled stream uses almost no resources.
func sendFile(ctx context.Context, stream pb.Maintenance_SnapshotServer, f *os.File, size int64, header *pb.ResponseHeader) error {
	stalled := time.AfterFunc(snapshotStallTimeout, func() { f.Close() })
	defer stalled.Stop()
	send := func(b []byte, left int64) error {
		stalled.Reset(snapshotStallTimeout)
		return stream.Send(&pb.SnapshotResponse{Header: header, RemainingBytes: uint64(left), Blob: b, Version: etcdsnap.StorageVersion})
	}
	h := sha256.New()
	b := make([]byte, snapshotPiece)
	for left := size; left > 0; {
		if err := ctx.Err(); err != nil {
			return err
		}
		b = b[:min(left, snapshotPiece)]
		if _, err := io.ReadFull(f, b); errors.Is(err, os.ErrClosed) {
			return errSnapshotStalled
		} else if err != nil {
			return err
		}
		h.Write(b)
		left -= int64(len(b))
		if err := send(b, left); err != nil { // b can be reused afterwards, because the codec copies it
			return err
		}
	}
	return send(h.Sum(nil), 0)
}

// source adapts an disklog.Copy for etcdsnap.
type source struct {
	ctx context.Context
	c   *disklog.Copy
}

func (s source) Header() datafile.Header { return datafile.Header{Purged: s.c.Base()} }

func (s source) Next() (record.Record, error) {
	r, err := s.c.Next(s.ctx)
	if err != nil {
		return record.Record{}, err
	}
	return *r, nil
}
