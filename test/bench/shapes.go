package main

import (
	"context"
	"fmt"
)

// shape is a kind of load. Gets, lists and updates need a target that was filled.
type shape struct {
	name    string
	clients []int // or watchers
	run     func(ctx context.Context, t *target, l load) (sample, error)
}

// shapes has the reads first, while all stores still hold the same data.
var shapes = []shape{
	{"get", []int{64}, measure(get)},
	{"list-500", []int{64}, measure(list(500))},
	{"list-10000", []int{8}, measure(list(10_000))},
	{"update", []int{64}, measure(update)},
	{"create", []int{1, 64}, measure(create)},
	{"watch", []int{200}, watchers},
}

func shapeNames() (names []string) {
	for _, s := range shapes {
		names = append(names, s.name)
	}
	return names
}

func measure(of func(load) work) func(context.Context, *target, load) (sample, error) {
	return func(ctx context.Context, t *target, l load) (sample, error) {
		return drive(ctx, t, l, of(l))
	}
}

// create lets each client create keys of its own.
func create(l load) work {
	prefix := fmt.Sprintf("/registry/created/%d/%d/", l.clients, l.round)
	return work{
		do: func(ctx context.Context, w *worker) error {
			_, err := w.txn(ctx, putIf(fmt.Appendf(nil, "%s%d/%d", prefix, w.id, w.n), valueOf(w.rng.Int(), l.size), 0))
			return err
		},
		check: hasAll(prefix),
	}
}

// update lets each client update random keys of its own share of the dataset.
func update(l load) work {
	return work{do: func(ctx context.Context, w *worker) error {
		if len(w.data.revs) < l.clients {
			return fmt.Errorf("%d clients need at least as many -keys", l.clients)
		}
		return w.update(ctx, w.ownKey(l.clients))
	}}
}

func get(load) work {
	return work{do: func(ctx context.Context, w *worker) error { return w.get(ctx, w.rng.IntN(len(w.data.revs))) }}
}

// list reads full pages from anywhere in the dataset.
func list(limit int) func(load) work {
	return func(load) work {
		return work{do: func(ctx context.Context, w *worker) error {
			return w.page(ctx, w.rng.IntN(max(0, len(w.data.revs)-limit)+1), limit, 100)
		}}
	}
}
