package main

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"time"
)

// sample is one measurement. Processor times are those of an operation.
type sample struct {
	Ops       int           `json:"ops"`
	Rate      float64       `json:"rate"` // operations a second
	P50       time.Duration `json:"p50_ns"`
	P99       time.Duration `json:"p99_ns"`
	ServerCPU time.Duration `json:"server_cpu_ns"` // of all members
	LeaderCPU time.Duration `json:"leader_cpu_ns"` // of the one that led when the measurement began
	S3CPU     time.Duration `json:"s3_cpu_ns"`     // of the S3 server, if there is one
	ClientCPU time.Duration `json:"client_cpu_ns"`
	Others    float64       `json:"others"` // share of the machine's processors that went to processes not under measurement
	Stolen    float64       `json:"stolen"` // share that the hypervisor gave to other machines
}

// used holds the cumulative resource use of the processes in a measurement.
type used struct {
	at      time.Time
	written []int64 // bytes, by member
	members []time.Duration
	s3      time.Duration
	client  time.Duration
	machine machineTime
}

// servers returns the processor time of all members.
func (u used) servers() (sum time.Duration) {
	for _, d := range u.members {
		sum += d
	}
	return sum
}

func (t *target) used() (u used, err error) {
	u.at = time.Now()
	for _, p := range t.procs {
		if p.retired.Load() {
			state := p.cmd.ProcessState
			u.members, u.written = append(u.members, state.UserTime()+state.SystemTime()), append(u.written, 0)
			continue
		}
		d, err := processorTime(p.cmd.Process.Pid)
		if err != nil {
			return u, err
		}
		n, err := bytesWritten(p.cmd.Process.Pid)
		if err != nil {
			return u, err
		}
		u.members, u.written = append(u.members, d), append(u.written, n)
	}
	if t.s3 != 0 {
		if u.s3, err = processorTime(t.s3); err != nil {
			return u, err
		}
	}
	if u.client, err = processorTime(0); err != nil {
		return u, err
	}
	u.machine, err = machineTimeNow()
	return u, err
}

// meter measures a target's resource use between begin and end.
type meter struct {
	t      *target
	leader int
	begun  time.Time
	before used
}

func begin(ctx context.Context, t *target) (*meter, error) {
	leader, err := t.leader(ctx)
	if err != nil {
		return nil, err
	}
	before, err := t.used()
	return &meter{t: t, leader: leader, begun: time.Now(), before: before}, err
}

// end returns the sample for the given latencies, which it sorts.
func (m *meter) end(took []time.Duration) (sample, error) {
	elapsed := time.Since(m.begun)
	after, err := m.t.used()
	if err != nil {
		return sample{}, err
	}
	if len(took) == 0 {
		return sample{}, errors.New("no operation completed")
	}
	slices.Sort(took)
	n := time.Duration(len(took))
	server := after.servers() - m.before.servers()
	s3, client := after.s3-m.before.s3, after.client-m.before.client
	others := after.machine.busy - m.before.machine.busy - server - s3 - client
	there := elapsed * time.Duration(runtime.NumCPU())
	return sample{
		Ops: len(took), Rate: float64(n) / elapsed.Seconds(), P50: percentile(took, 50), P99: percentile(took, 99),
		ServerCPU: server / n, LeaderCPU: (after.members[m.leader] - m.before.members[m.leader]) / n, S3CPU: s3 / n, ClientCPU: client / n,
		Others: share(others, there), Stolen: share(after.machine.stolen-m.before.machine.stolen, there),
	}, nil
}

// share is a/b, and not below 0: the machine's time is counted in ticks.
func share(a, b time.Duration) float64 { return max(0, float64(a)/float64(b)) }
