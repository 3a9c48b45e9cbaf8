package query

import (
	"bytes"
	"context"

	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/pkg/record"
)

// AddFields sets Fields and corrects Writer for the Kubernetes objects in a Diff result. Diff keeps no values, so
// AddFields reads both moments again, and holds two values per difference in memory.
func AddFields(ctx context.Context, src replay.Source, read replay.Result, diffs []Difference) error {
	objects := map[string]*Difference{}
	for i := range diffs {
		if diffs[i].readable {
			objects[diffs[i].Key] = &diffs[i]
		}
	}
	if len(objects) == 0 {
		return nil
	}
	before, err := versionsAt(ctx, src, read.Since.Revision, objects)
	if err != nil {
		return err
	}
	after, err := versionsAt(ctx, src, read.At.Revision, objects)
	if err != nil {
		return err
	}
	for key, d := range objects {
		d.Writer, d.Secret = after[key].Writer, before[key].Secret || after[key].Secret
		d.Fields = ChangedFields(before[key].Value, after[key].Value)
	}
	return nil
}

// versionsAt returns the given keys' versions at a revision, including values.
func versionsAt(ctx context.Context, src replay.Source, at record.Revision, keys map[string]*Difference) (map[string]Version, error) {
	versions, written := map[string]Version{}, map[string]*writers{}
	_, err := replay.Read(ctx, src, replay.Target{Revision: at}, replay.Visitor{
		Reset: func(replay.Base) error {
			for key := range keys {
				versions[key], written[key] = Version{}, &writers{}
			}
			return nil
		},
		Record: func(r *record.Record) error {
			if w := written[string(r.Key)]; w != nil {
				v := describe(r, kube.Key{}, w)
				v.Value = bytes.Clone(r.Value)
				versions[string(r.Key)] = v
			}
			return nil
		},
	})
	return versions, err
}
