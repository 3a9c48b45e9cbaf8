package main

import "context"

// study is what isn't a load that all servers have in turn: it starts servers of its own, and
// has a table of its own.
type study struct {
	name  string
	run   func(ctx context.Context, b *builds, o options, r *results) error
	named bool // it runs only if it is asked for by name: it takes long, or a disk of its own
}

var studies = []study{
	{"put", measurePuts, false},
	{"memory", measureMemory, false},
	{"requests", measureRequests, false},
	{"wear", measureWear, true},
	{"large", measureLarge, true},
	{"kubernetes", measureKubernetes, true},
}
