package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// job is one row of a comparison: a shape with a number of clients.
type job struct {
	shape shape
	load  load
}

// job returns the job of the shape with this name.
func (o options) job(name string, clients int) job {
	i := slices.IndexFunc(shapes, func(s shape) bool { return s.name == name })
	return job{shapes[i], load{clients: clients, size: o.size, duration: o.duration}}
}

func (j job) String() string { return fmt.Sprintf("%s, %d", j.shape.name, j.load.clients) }

// result holds the samples of one target under one load, one for each round.
type result struct {
	Table   string   `json:"table"`
	Shape   string   `json:"shape"`
	Clients int      `json:"clients"`
	Target  string   `json:"target"`
	Samples []sample `json:"samples"`
	failure string   // takes the place of the figures
}

// compareAll prints a table with a row for each job, which compares the first target with each of the others.
func (r *results) compareAll(ctx context.Context, o options, title string, targets []*target, jobs []job) {
	var names []string
	columns := []string{"load, clients"}
	for i, t := range targets {
		names, columns = append(names, t.name), append(columns, t.name+", a second")
		if i > 0 {
			columns = append(columns, "× "+t.name)
		}
	}
	all := strings.Join(names, " / ")
	table := newTable(o.out, title, append(columns, "p99 in ms: "+all, "leader's µs for one: "+all)...)
	for _, j := range jobs {
		rs := r.compare(ctx, o, title, targets, j)
		if ctx.Err() != nil {
			return
		}
		r.Loads = append(r.Loads, rs...)
		table.row(comparisonRow(j.String(), rs)...)
	}
}

// compare measures the targets under one load, in turn, round by round. A target that fails is left out of later rounds.
func (r *results) compare(ctx context.Context, o options, title string, targets []*target, j job) (rs []*result) {
	logf("%s: %v", title, j)
	for _, t := range targets {
		rs = append(rs, &result{Table: title, Shape: j.shape.name, Clients: j.load.clients, Target: t.name})
	}
	for j.load.round = range o.rounds {
		for turn := range targets {
			i := (turn + j.load.round) % len(targets) // so that none always follows the same store's background work
			if rs[i].failure != "" {
				continue
			}
			s, err := j.measure(ctx, o, targets[i])
			switch {
			case ctx.Err() != nil:
				return nil
			case err != nil:
				rs[i].Samples, rs[i].failure = nil, r.fail(fmt.Sprintf("%s: %v: %s", title, j, targets[i].name), err)
			default:
				rs[i].Samples = append(rs[i].Samples, s)
			}
		}
	}
	return rs
}

// measure takes one sample, and with -profiles the profiles of the last round.
func (j job) measure(ctx context.Context, o options, t *target) (s sample, err error) {
	err = t.within(ctx, j.load.duration+time.Minute, func(ctx context.Context) (err error) {
		profiled := func() error { return nil }
		if j.load.round == o.rounds-1 {
			profiled = t.profile(ctx, o.profiles, fmt.Sprintf("%s-%d", j.shape.name, j.load.clients), j.load.duration)
		}
		s, err = j.shape.run(ctx, t, j.load)
		return errors.Join(err, profiled())
	})
	return s, err
}

// comparisonRow returns the cells of one load: medians of the rounds, and the ratios of the first target to the others.
func comparisonRow(load string, rs []*result) []any {
	if slices.ContainsFunc(rs, disturbed) {
		load += " (disturbed)"
	}
	row := []any{load}
	var p99s, cpus []string
	for i, r := range rs {
		p99, cpu := "-", "-"
		if r.failure == "" {
			p99 = millis(median(figures(r, func(s sample) time.Duration { return s.P99 })))
			cpu = micros(median(figures(r, func(s sample) time.Duration { return s.LeaderCPU })))
		}
		row, p99s, cpus = append(row, r.rate()), append(p99s, p99), append(cpus, cpu)
		if i > 0 {
			row = append(row, ratios(figures(rs[0], rateOf), figures(r, rateOf)))
		}
	}
	return append(row, strings.Join(p99s, " / "), strings.Join(cpus, " / "))
}

// rate returns the median of the operations a second, or why there is none.
func (r *result) rate() string { return cmp.Or(r.failure, grouped(median(figures(r, rateOf)))) }

func rateOf(s sample) float64 { return s.Rate }

// figures returns one figure of each round.
func figures[T number](r *result, of func(sample) T) (vs []T) {
	for _, s := range r.Samples {
		vs = append(vs, of(s))
	}
	return vs
}

// disturbed reports whether, in most rounds, other processes or the hypervisor took so much of the processors that a
// difference between the stores may be the machine's.
func disturbed(r *result) bool {
	return median(figures(r, func(s sample) float64 { return s.Others })) > 0.15 ||
		median(figures(r, func(s sample) float64 { return s.Stolen })) > 0.05
}
