package server

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/base/logevent"
	"github.com/netsy-io/netsy/pkg/base/wait"
	"github.com/netsy-io/netsy/pkg/server/sdnotify"
)

// pollInterval is how often the process's status is polled for the service manager.
const pollInterval = time.Second

// errReloading stops the other components when a node is about to restart in the same process.
var errReloading = fmt.Errorf("the node reloads its copy: %w", context.Canceled)

// processStatus tells the service manager and the probes what a process is doing.
type processStatus struct {
	manager *sdnotify.Notifier
	log     hclog.Logger

	line       atomic.Pointer[string] // the last line passed to set
	waitingFor atomic.Pointer[string] // what startup is waiting for, or nil
	// neverJoined is set while a node without data starts, so that /keepz doesn't report its machine as healthy.
	neverJoined atomic.Bool
}

// notifyManager is processStatus.notify for this process.
func (proc *process) notifyManager(ctx context.Context, poll func() (ready bool, line string)) error {
	return proc.status.notify(ctx, poll, func(cause error) bool {
		gotKey := proc.decision.WithoutKey && needsKey(cause)
		return gotKey || errors.Is(cause, errReloading) || errors.Is(cause, ErrAddressChanged)
	})
}

// notify periodically calls poll and reports the result to the service manager, if any. When ctx is done, it
// reports that the process is stopping, unless restarts says that the cause leads to a new start. Only the readiness
// notification is retried until it succeeds, because the manager waits for that notification.
func (s *processStatus) notify(ctx context.Context, poll func() (ready bool, line string), restarts func(cause error) bool) error {
	told, warned := false, false
	for {
		ready, line := poll()
		s.set(line)
		if ready && !told && !warned {
			s.log.Info("ready", "event", logevent.ProcessReady, "state", line)
		}
		if ready && !told {
			err := s.manager.Ready()
			told = err == nil
			if !told && !warned {
				warned = true
				s.log.Warn("can't notify the service manager that the process is ready; retrying every second", "event", logevent.ManagerUntold, "error", err)
			}
		}
		select {
		case <-ctx.Done():
			if restarts(context.Cause(ctx)) {
				return nil // the server restarts in-process, and systemd would kill it after STOPPING=1
			}
			s.logNotifyError(s.manager.Stopping())
			s.set("stopping")
			return nil
		case <-wait.Tick(pollInterval):
		}
	}
}

// set sets the status line that the service manager shows.
func (s *processStatus) set(line string) {
	s.line.Store(&line)
	s.logNotifyError(s.manager.Status(line))
}

// wait tells the probes and the service manager why startup is waiting.
func (s *processStatus) wait(reason string) {
	s.waitingFor.Store(&reason)
	s.set(reason)
}

// logNotifyError logs the failure of an optional notification.
func (s *processStatus) logNotifyError(err error) {
	if err != nil {
		s.log.Debug("can't notify the service manager", "error", err)
	}
}

// showWaiting tells the probes, the service manager and the log why the process waits.
func (s *processStatus) showWaiting(event, message string, err error) {
	s.wait("waiting: " + err.Error())
	s.log.Warn(message, "event", event, "error", err)
}

// setKeyWait records why startup is waiting for the master key. A nil cause clears the reason.
func (s *processStatus) setKeyWait(cause error) {
	if cause == nil {
		s.waitingFor.Store(nil)
		return
	}
	s.wait("waiting for the master key: " + cause.Error())
}
