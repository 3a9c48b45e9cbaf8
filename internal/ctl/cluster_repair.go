package ctl

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/scrub"
	"github.com/netsy-io/netsy/internal/ctl/recovery"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func (b *clusterBucket) checker(tempDir string) *scrub.Checker {
	return scrub.New(scrub.Options{Store: b.store, ClusterID: b.clusterID, Dir: tempDir})
}

// repair implements cluster recover --from-nodes for a bucket with damaged objects. It tries each node until one can
// supply the missing data.
func (b *clusterBucket) repair(c *cli.Context, checker *scrub.Checker, nodes []clusterview.Asked) error {
	d, err := dialer(c, b.clusterID)
	if err != nil {
		return err
	}
	if !c.Bool("yes") {
		fmt.Fprintln(c.App.ErrWriter, "The current state can't be restored. A snapshot of a node's disk will be added, and nothing deleted.")
		if err := confirm(c, b.clusterID); err != nil {
			return err
		}
	}
	failures := []error{errors.New("no node could repair the bucket: start the nodes with their data directories, and run the command again")}
	for _, n := range nodes {
		if n.Answer == nil {
			continue
		}
		r, err := checker.Repair(c.Context, recovery.DiskOf(d, n, nodes))
		if err == nil && !r.Broken {
			return showChange(c, r, func(w io.Writer) {
				row(w, "result", "the current state can be restored again, from the disk of "+n.Registered.NodeID)
				row(w, "not restorable", orDash(clusterview.LostIn(r)))
			})
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// diagnoseObjects suggests fixes for a bucket in which verify found errors. It writes nothing and contacts no node. It
// returns nil if the bucket holds no readable cluster, which verify already reports.
func diagnoseObjects(c *cli.Context, verified objectstore.Store) []findings.Finding {
	b, err := openBucket(c)
	if err != nil {
		return nil
	}
	v, err := b.view(c.Context, nil)
	if err != nil {
		return nil
	}
	b.store = verified
	v.Checks.Bucket, _ = b.checker("").Check(c.Context, scrub.Present) // verify has reported the cause
	o := findings.Fresh(v, time.Now())
	o.Target = adviceTarget(c)
	return o.DiagnoseObjects()
}
