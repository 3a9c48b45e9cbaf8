package cost

import (
	"context"
	"maps"
	"slices"

	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Retained lists what the bucket keeps of objects that were overwritten or deleted: old versions and
// soft-deleted objects are billed like any other. Nothing is returned for stores that keep none.
func Retained(ctx context.Context, st objectstore.Store) ([]Stored, error) {
	r, ok := st.(objectstore.Retainer)
	if !ok {
		return nil, nil
	}
	kinds := map[string]*Stored{}
	err := r.Retained(ctx, func(how string, o objectstore.Info) {
		if kinds[how] == nil {
			kinds[how] = &Stored{Kind: how}
		}
		kinds[how].Objects++
		kinds[how].Bytes += o.Size
	})
	var found []Stored
	for _, how := range slices.Sorted(maps.Keys(kinds)) {
		found = append(found, *kinds[how])
	}
	return found, err
}

// List lists the bucket, by kind of object.
func List(ctx context.Context, st objectstore.Store) ([]Stored, error) {
	c, err := bucket.List(ctx, st)
	if err != nil {
		return nil, err
	}
	sum := func(kind string, all []objectstore.Info) Stored {
		s := Stored{Kind: kind, Objects: len(all)}
		for _, o := range all {
			s.Bytes += o.Size
		}
		return s
	}
	infos := func(files []bucket.File) (all []objectstore.Info) {
		for _, f := range files {
			all = append(all, f.Info)
		}
		return all
	}
	return []Stored{
		sum("chunks", infos(c.Chunks)), sum("snapshots", infos(c.Snapshots)), sum("registrations", c.Nodes),
		sum("documents", c.Documents), sum("not Netsy's", c.Foreign),
	}, nil
}
