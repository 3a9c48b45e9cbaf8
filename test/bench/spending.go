package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"
)

const snapshotsMetric, sweepsMetric = "netsy_compactor_snapshots_written_total", "netsy_mvcc_sweeps_total"

// spending is what a target used in a span of time.
type spending struct {
	Took      time.Duration `json:"took_ns"`
	CPU       time.Duration `json:"cpu_ns"` // of all members
	S3CPU     time.Duration `json:"s3_cpu_ns"`
	ClientCPU time.Duration `json:"client_cpu_ns"`
	OtherCPU  time.Duration `json:"other_cpu_ns"`
	Idle      float64       `json:"idle"`          // the share of the cores that neither a process nor the hypervisor took
	Written   int64         `json:"written_bytes"` // at the device, less Bucket
	Bucket    int64         `json:"bucket_bytes"`  // of new objects
	Disk      int64         `json:"disk_bytes"`    // of the largest data directory, at the end
	Memory    residence     `json:"memory"`        // the peak of any member that ran at the beginning
	Snapshots float64       `json:"snapshots"`     // that Netsy completed
	Sweeps    float64       `json:"sweeps"`
}

// shareOfCores returns which part of the machine's processor time in the span cpu is.
func (s spending) shareOfCores(cpu time.Duration) float64 {
	return share(cpu, s.Took*time.Duration(runtime.NumCPU()))
}

// spend measures what the target uses during do, even if that fails.
func (t *target) spend(ctx context.Context, do func() error) (s spending, err error) {
	objects, counters := filesIn(t.bucket), t.metrics(ctx)
	writtenBefore, diskErr := written(t.dir)
	before, err := t.used()
	if err != nil {
		return s, err
	}
	peak := watchMemory(ctx, 250*time.Millisecond, t.procs...)
	failed := do()
	s.Took, s.Memory, s.Disk = time.Since(before.at), peak(), t.disk()
	after, err := t.used()
	if err != nil {
		return s, errors.Join(failed, err)
	}
	s.CPU, s.S3CPU, s.ClientCPU = after.servers()-before.servers(), after.s3-before.s3, after.client-before.client
	s.OtherCPU = max(0, after.machine.busy-before.machine.busy-s.CPU-s.S3CPU-s.ClientCPU)
	stolen := after.machine.stolen - before.machine.stolen
	s.Idle = max(0, 1-s.shareOfCores(s.CPU+s.S3CPU+s.ClientCPU+s.OtherCPU+stolen))
	for member, now := range t.metrics(ctx) {
		s.Snapshots += now[snapshotsMetric] - counters[member][snapshotsMetric]
		s.Sweeps += now[sweepsMetric] - counters[member][sweepsMetric]
	}
	for path, info := range filesIn(t.bucket) {
		if objects[path] == nil {
			s.Bucket += info.Size()
		}
	}
	if diskErr != nil {
		logf("bytes written are not counted: %v", diskErr)
		return s, failed
	}
	writtenAfter, err := written(t.dir)
	s.Written = max(0, writtenAfter-writtenBefore-s.Bucket)
	return s, errors.Join(failed, err)
}

// metrics returns the metrics of the members that answer.
func (t *target) metrics(ctx context.Context) map[int]map[string]float64 {
	all := map[int]map[string]float64{}
	for i, url := range t.health {
		if m, err := scrape(ctx, url); err == nil {
			all[i] = m
		}
	}
	return all
}

// awaitMetric waits until a counter of any member has reached a value.
func (t *target) awaitMetric(ctx context.Context, name string, value int) error {
	for {
		if err := pause(ctx, 500*time.Millisecond); err != nil {
			return fmt.Errorf("%s stays below %d: %w", name, value, err)
		}
		for _, metrics := range t.metrics(ctx) {
			if metrics[name] >= float64(value) {
				return nil
			}
		}
	}
}
