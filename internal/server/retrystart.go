package server

import (
	"context"
	"errors"
	"time"

	"github.com/netsy-io/netsy/internal/admission"
	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/base/wait"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// nodeStart holds the state that is shared by all attempts to start a node.
type nodeStart struct {
	hadData bool
	health  *healthPort // nil until a start attempt has opened the health port
	started bool
}

// RunNode runs a node until ctx is done or a fatal error occurs, together with an elector and a compactor if the
// settings enable them. Only a nil result means that the cluster no longer needs the data directory.
//
// A node with data retries after any fault of the bucket, and answers /keepz meanwhile. If it exited, a scaling group
// would delete a disk that may hold writes that the bucket lacks. A node without data fails as soon as the bucket
// refuses it.
func RunNode(ctx context.Context, o Options) error {
	defer o.Sockets.Close()
	s := &nodeStart{hadData: admission.MayHoldData(ctx, o.Settings.DataDir)}
	err := s.run(ctx, o)
	for backoff := (wait.Backoff{First: time.Second, Longest: 10 * time.Second}); s.hadData && !s.started && bucket.IsFault(err); {
		o.Logger.Error("waiting for object storage, because the data directory may hold writes that it lacks", "event", logevent.StorageAwaited,
			"error", objectstore.Message(err))
		if backoff.Wait(ctx) != nil {
			err = errors.Join(stoppedDuringStart(o), err)
			break
		}
		err = s.run(ctx, o)
	}
	if s.health != nil && !s.started {
		err = errors.Join(err, s.health.close())
	}
	return err
}

// serveHealth lets d answer on the health port, which stays open between attempts.
func (s *nodeStart) serveHealth(d *process) (err error) {
	if s.health == nil {
		s.health, err = d.openHealth()
		return err
	}
	s.health.use(d.startingHealth())
	return nil
}
