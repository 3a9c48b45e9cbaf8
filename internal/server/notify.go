package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/netsy-io/netsy/internal/base/logevent"
)

// pollInterval is how often a process looks at itself for its service manager: a state that
// nothing tells of shows within a second.
const pollInterval = time.Second

// errReloading ends the companions of a node that will start again in the same process.
var errReloading = fmt.Errorf("the node reloads its copy: %w", context.Canceled)

// tellManager tells the service manager, if there is one, when the process is ready for the
// first time, how it is, and that it stops when ctx ends. look says how the process is.
// It waits for the word of readiness, which is tried at each look until it is out. Nothing
// depends on the rest.
func (d *process) tellManager(ctx context.Context, poll func() (ready bool, line string)) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	told, warned := false, false
	for {
		ready, line := poll()
		d.tellStatus(line)
		if ready && !told && !warned {
			d.log.Info("ready", "event", logevent.ProcessReady, "state", line)
		}
		if ready && !told {
			err := d.manager.Ready()
			told = err == nil
			if !told && !warned {
				warned = true
				d.log.Warn("the service manager can't be told that the start is over; trying again every second", "event", logevent.ManagerUntold, "error", err)
			}
		}
		select {
		case <-ctx.Done():
			if cause := context.Cause(ctx); errors.Is(cause, errReloading) || d.decision.WithoutKey && callsForKey(cause) {
				return nil // it starts again, and systemd would kill a service that says it stops and doesn't
			}
			d.untold(d.manager.Stopping())
			d.tellStatus("stopping")
			return nil
		case <-tick.C:
		}
	}
}

// tellStatus shows a line in the service manager.
func (d *process) tellStatus(line string) {
	d.status.Store(&line)
	d.untold(d.manager.Status(line))
}

// untold notes that the service manager didn't hear what it needn't.
func (d *process) untold(err error) {
	if err != nil {
		d.log.Debug("the service manager can't be told", "error", err)
	}
}
