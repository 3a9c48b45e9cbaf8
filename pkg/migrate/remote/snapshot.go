package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/netsy-io/netsy/pkg/base/fsutil"
	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/etcdsnap"
)

// ErrNearQuota means that a snapshot was stopped, because it made etcd's database grow towards its quota.
var ErrNearQuota = errors.New("etcd's database grows while it sends a snapshot, and is near its quota")

const (
	// defaultQuota is the default of etcd's --quota-backend-bytes.
	defaultQuota = 2 << 30
	// growthInterval is the time between two looks at the database's size during a snapshot.
	growthInterval = time.Second
)

// Database has the sizes of a member's database, in bytes.
type Database struct {
	Size  int64 // of the file, and so of a snapshot
	InUse int64 // without the pages that etcd can use again
	Quota int64 // 0 from etcd 3.5, which doesn't tell
	Full  bool  // etcd has reached its quota, and refuses writes
}

// ReadDatabase asks a member for the sizes of its database.
func ReadDatabase(ctx context.Context, conn grpc.ClientConnInterface) (Database, error) {
	resp, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return Database{}, fmt.Errorf("asking for the size of etcd's database: %w", err)
	}
	full := strings.Contains(strings.Join(resp.Errors, " "), pb.AlarmType_NOSPACE.String()) // etcd lists its alarms there as text
	return Database{Size: resp.DbSize, InUse: resp.DbSizeInUse, Quota: resp.DbSizeQuota, Full: full}, nil
}

// Fits reports whether a snapshot of the database fits into so many bytes.
func (d Database) Fits(room int64) bool { return d.Size <= room }

// CheckRoom returns fsutil.ErrNoRoom unless a snapshot of the database fits into dir.
func (d Database) CheckRoom(dir string) error {
	room, err := fsutil.RoomIn(dir)
	if err != nil || d.Fits(room) {
		return err
	}
	return fmt.Errorf("a snapshot of etcd needs %s, and %s are usable: %w", text.Size(d.Size), text.Size(room), fsutil.ErrNoRoom)
}

// SnapshotOptions configures Client.SnapshotWith.
type SnapshotOptions struct {
	Dir      string
	Progress func(bytes, of int64)
	// Optional means that the caller can do without the snapshot. If etcd doesn't tell its quota, the
	// default is then assumed, although that may stop a harmless snapshot.
	Optional bool
}

// Snapshot is SnapshotWith, for a snapshot that is needed.
func (c *Client) Snapshot(ctx context.Context, dir string, progress func(bytes, of int64)) (*etcdsnap.File, error) {
	return c.SnapshotWith(ctx, SnapshotOptions{Dir: dir, Progress: progress})
}

// SnapshotWith downloads etcd's database into an unlinked file. It has every change that was
// acknowledged before the call. Closing the File frees its space.
//
// It fails instead of harming etcd: with fsutil.ErrNoRoom before it uses the reserve of the disk,
// which may be etcd's, and with ErrNearQuota.
func (c *Client) SnapshotWith(ctx context.Context, o SnapshotOptions) (f *etcdsnap.File, err error) {
	err = c.Do(ctx, func(e *Endpoint) (err error) {
		f, err = e.snapshot(ctx, o)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("taking a snapshot of etcd: %w", err)
	}
	return f, nil
}

func (e *Endpoint) snapshot(ctx context.Context, o SnapshotOptions) (*etcdsnap.File, error) {
	if _, err := Revision(ctx, e); err != nil { // a snapshot by itself is only as new as its member
		return nil, err
	}
	before, err := ReadDatabase(ctx, e)
	if err != nil {
		return nil, err
	}
	if err := before.CheckRoom(o.Dir); err != nil {
		return nil, err
	}
	tmp, err := fsutil.Scratch(o.Dir)
	if err != nil {
		return nil, err
	}
	downloading, stop := context.WithCancel(ctx)
	var (
		monitor   sync.WaitGroup
		growthErr error
	)
	monitor.Go(func() {
		growthErr = e.monitorGrowth(downloading, before, o.Optional)
		stop()
	})
	err = e.download(downloading, fsutil.KeepReserve(tmp), o.Progress)
	stop()
	monitor.Wait()
	if err == nil {
		return etcdsnap.OpenFile(ctx, tmp, etcdsnap.OpenOptions{})
	}
	_ = tmp.Close()
	if growthErr != nil {
		return nil, growthErr
	}
	return nil, err
}

// monitorGrowth returns nil when ctx ends, or the error of checkGrowth.
func (e *Endpoint) monitorGrowth(ctx context.Context, before Database, optional bool) error {
	for wait.For(ctx, growthInterval) == nil {
		now, err := ReadDatabase(ctx, e)
		if err != nil { // a busy member may miss a request, and a failed one ends the download
			continue
		}
		if err := checkGrowth(before, now, optional); err != nil {
			return err
		}
	}
	return nil
}

// checkGrowth decides whether a snapshot may go on. While etcd sends one, it can't use freed pages
// again, so a slow download makes its database grow, and at its quota etcd refuses all writes. An etcd that
// is nearly full must still get its backup, so a snapshot stops only once it has cost half of the room that was left.
// If etcd refuses writes already, stopping would spare it nothing.
func checkGrowth(before, now Database, optional bool) error {
	quota := now.Quota
	if quota == 0 && optional && before.Size <= defaultQuota {
		quota = defaultQuota
	}
	isNear := quota > 0 && now.InUse > quota/10*9
	hasUsedHalfOfRoom := now.InUse-before.InUse > max(quota-before.InUse, 0)/2
	if before.Full || !isNear || !hasUsedHalfOfRoom {
		return nil
	}
	return fmt.Errorf("%w, with %s of %s: compact etcd, raise its --quota-backend-bytes, or use a faster link",
		ErrNearQuota, text.Size(now.InUse), text.Size(quota))
}

func (e *Endpoint) download(ctx context.Context, w io.Writer, progress func(bytes, of int64)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(requestTimeout, cancel)
	defer silence.Stop()
	stream, err := pb.NewMaintenanceClient(e).Snapshot(ctx, &pb.SnapshotRequest{})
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
