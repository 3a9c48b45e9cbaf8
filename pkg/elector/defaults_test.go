package elector

import "time"

// The tests' timings assume these defaults of the cluster file.
const (
	defaultHeartbeatInterval     = 500 * time.Millisecond
	defaultPrimaryPriorTimeout   = 2 * time.Second
	defaultDeregistrationTimeout = 3 * time.Minute
)
