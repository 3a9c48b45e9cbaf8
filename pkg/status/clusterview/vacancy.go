package clusterview

import (
	"context"
	"strings"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/backup"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Vacancy describes a bucket without a cluster.
type Vacancy struct {
	Filled  bool     // it has only the snapshot of an init, a restore, a rescue or an import
	Unused  bool     // it has no history and no registration
	Waiting []string // the registered nodes, if none of them has a history
	Copy    *Copy    // nil unless it is known to be a copy
	Below   []string // some prefixes directly below an Unused one that hold clusters

	Replaces string // the bucket whose cluster a restore into this one replaces
}

// Copy describes a bucket that holds a copy of another one.
type Copy struct {
	Source string // the display name of the source bucket
	Moving bool   // the bucket is the destination of a move

	ReplacedBy string // the bucket of a restore that has replaced the source's cluster
}

func (c *Collector) vacancy(ctx context.Context, asked []Asked) (v Vacancy) {
	state := bucket.Inspect(ctx, c.o.Store)
	v.Filled = state.FirstChunk() == "" && state.Has(objectlog.SnapshotPrefix) && state.Err() == nil
	kind := state.Kind()
	v.Unused = kind == bucket.Empty && !state.InUse() && state.Err() == nil
	if kind == bucket.Empty || v.Filled {
		if old := state.Predecessor(); old != nil {
			v.Replaces = old.Bucket
		}
	}
	if v.Unused {
		v.Below = clustersBelow(ctx, c.o.Store)
	}
	if kind == bucket.Empty || kind == bucket.Seeded {
		v.Waiting = newNodes(asked)
	}
	if marker, _ := backup.ReadMarker(ctx, c.o.Store); marker != nil {
		next, _ := backup.ReplacedBy(ctx, c.o.Store)
		v.Copy = &Copy{Source: marker.Source, Moving: state.Has(bucket.CopyMoveKey), ReplacedBy: next.To}
	}
	return v
}

// clustersBelow returns examples for a message, so it limits its requests and ignores their failures.
func clustersBelow(ctx context.Context, st objectstore.Store) (names []string) {
	const maxTried, maxNamed = 32, 3
	after := ""
	for range maxTried {
		page, err := st.List(ctx, "", after, 1)
		if err != nil || len(page.Objects) == 0 || len(names) == maxNamed {
			break
		}
		name, _, isPrefix := strings.Cut(page.Objects[0].Key, "/")
		if after = name; !isPrefix {
			continue
		}
		after += "0" // the character after the slash, so that all keys below name are skipped
		if _, err := st.Stat(ctx, name+"/"+registry.ClusterKey); err == nil {
			names = append(names, name)
		}
	}
	return names
}

// newNodes returns the nodes' names if all answer that they have never had any data.
func newNodes(asked []Asked) (names []string) {
	for _, a := range asked {
		if a.Answer == nil || peer.TailOf(a.Answer).Revision > 0 || registry.HistoryReportOf(a.Answer).Mismatch != nil {
			return nil
		}
		names = append(names, a.Registered.NodeID)
	}
	return names
}
