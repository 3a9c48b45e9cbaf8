package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
)

// Snapshot downloads etcd's database into an unlinked file in dir. It has every change that was
// acknowledged before the call. Closing the File frees its space.
func (c *Client) Snapshot(ctx context.Context, dir string, progress func(bytes, of int64)) (f *etcdsnap.File, err error) {
	err = c.Do(ctx, func(e *Endpoint) error {
		tmp, err := fsutil.Scratch(dir)
		if err != nil {
			return err
		}
		if err := e.download(ctx, tmp, progress); err != nil {
			_ = tmp.Close()
			return err
		}
		f, err = etcdsnap.OpenFile(ctx, tmp, etcdsnap.OpenOptions{})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("taking a snapshot of etcd: %w", err)
	}
	return f, nil
}

func (e *Endpoint) download(ctx context.Context, w io.Writer, progress func(bytes, of int64)) error {
	if _, err := Revision(ctx, e.Conn); err != nil { // a snapshot by itself is only as new as its member
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(requestTimeout, cancel)
	defer silence.Stop()
	stream, err := pb.NewMaintenanceClient(e.Conn).Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return err
	}
	for received := int64(0); ; {
		resp, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		silence.Reset(requestTimeout)
		if _, err := w.Write(resp.Blob); err != nil {
			return err
		}
		received += int64(len(resp.Blob))
		progress(received, received+int64(resp.RemainingBytes))
	}
}
