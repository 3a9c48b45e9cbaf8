package backupcmd

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/netsy-io/netsy/internal/base/advice"
	"github.com/netsy-io/netsy/internal/base/fsutil"
	"github.com/netsy-io/netsy/internal/bucket/objectlog"
	"github.com/netsy-io/netsy/internal/bucket/registry"
	"github.com/netsy-io/netsy/internal/ctl/command"
	"github.com/netsy-io/netsy/internal/etcd/follow"
	"github.com/netsy-io/netsy/internal/history/replay"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// followedImporter continues a followed bucket. It compares before the fence, and so only the last
// writes prolong the pause.
type followedImporter struct {
	follow.Importer
	call     *command.Call
	compared *comparedSide
}

func (fi *followedImporter) check(ctx context.Context, previous registry.Cutover) error {
	c := fi.call
	if err := follow.CheckKey(previous, c.Target.MasterKey() != ""); err != nil {
		return err
	}
	if err := follow.CheckCluster(ctx, fi.Etcd, previous); err != nil {
		return err
	}
	if err := checkMayCutOver(ctx, fi.Store, "follower", objectlog.ChunkKey(1)); err != nil {
		return err
	}
	spare, err := fsutil.NewDraft(fi.Dir) // changed users take a snapshot of etcd
	if err != nil {
		return fmt.Errorf("--temp-dir: %w", err)
	}
	spare.Discard()
	end, err := objectlog.FindEnd(ctx, fi.Store)
	if err != nil {
		return err
	}
	at := end.Last.Revision
	if at == 0 {
		return advice.Errorf("the follower has copied nothing yet: see %s", advice.Netsyctl("status"))
	}
	c.Progress.Step("comparing the bucket with etcd at revision %d, while etcd keeps working", at)
	src := replay.Source{Store: fi.Store, Progress: c.Progress.Records}
	keys, err := follow.Compare(ctx, fi.Etcd, src, at, func(n, of int64) { c.Progress.At("keys of etcd", n, of) })
	switch {
	case errors.Is(err, rpctypes.ErrGRPCCompacted):
		return advice.Errorf("etcd has compacted the bucket's last revision: try again once %s shows no lag", advice.Netsyctl("status"))
	case errors.Is(err, follow.ErrDiverged), errors.Is(err, rpctypes.ErrGRPCFutureRev):
		return fmt.Errorf("%w: if this is the right etcd, cut over into an empty prefix", err)
	}
	fi.compared = &comparedSide{at, keys}
	return err
}

func (fi *followedImporter) describe(r *cutoverResult) { r.Compared = fi.compared }

// followsEtcd reports whether a bucket is known to follow an etcd.
func followsEtcd(ctx context.Context, store objectstore.Store) bool {
	doc, _ := registry.ReadCutover(ctx, store) // a history can be read without cluster.json
	return doc.Follows()
}
