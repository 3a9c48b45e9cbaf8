// Package observe gathers what status, verify and recover diagnose.
package observe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/scrub"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/target"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/server/admission"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
	"github.com/netsy-io/netsy/pkg/status/findings"
)

// Observation is the input to the diagnosis in status, verify and recover.
type Observation struct {
	*findings.Observation
	Unasked error // why the nodes were not queried, or nil if they were
}

// Cluster reads the bucket's documents, and queries the nodes if it has credentials. A bucket without a cluster is not
// an error.
func Cluster(c *command.Call, b *command.Bucket) (o Observation, err error) {
	from := clusterview.Options{Store: b.Store, ClusterID: b.ClusterID}
	d, unasked := c.Dialer(b.ClusterID)
	if unasked == nil {
		if err := d.Source.CheckExpiry(); err != nil { // with an expired certificate, all nodes would appear to be down
			return o, fmt.Errorf("netsyctl's own certificate: %w", err)
		}
		from.Ask, from.Source = clusterview.AskBy(d), d.Source
	}
	o.Observation, err = findings.Observe(c.Context, from)
	if err != nil {
		return o, err
	}
	if errors.As(unasked, new(*target.UnwritableError)) {
		o.Unwritable = unasked
	}
	o.NoKeyring = errors.Is(unasked, keyring.ErrLost)
	o.Unasked, o.URL = unasked, c.Target.URL()
	o.Target = c.Advice
	return o, nil
}

// Disk reads the last bucket state recorded in a stopped node's data directory.
func Disk(ctx context.Context, dir string) (d *findings.Disk, err error) {
	d = &findings.Disk{}
	if d.Dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	switch peeked, err := disklog.Peek(ctx, dir); {
	case errors.Is(err, disklog.ErrLocked):
		return nil, fmt.Errorf("%w: its node is running and reachable, so leave out --data-dir", err)
	case err != nil:
		return nil, err
	case !admission.HasJoined(peeked) || json.Unmarshal(peeked.Lineage, &d.Seen) != nil:
		return nil, fmt.Errorf("%s has no record of a cluster: name the directory that the node has as --data-dir", dir)
	}
	return d, nil
}

// DiagnosedError reports a finding that prevents a command from continuing.
type DiagnosedError struct{ findings.Finding }

func (e *DiagnosedError) Error() string { return e.String() }

// DiagnoseObjects suggests fixes for a bucket in which verify found errors. It writes nothing and contacts no node. It
// returns nil if the bucket holds no readable cluster, which verify already reports.
func DiagnoseObjects(c *command.Call, verified objectstore.Store) []findings.Finding {
	b, err := c.OpenBucket()
	if err != nil {
		return nil
	}
	v, err := b.View(c.Context, nil)
	if err != nil {
		return nil
	}
	b.Store = verified
	v.Checks.Bucket, _ = b.Checker("").Check(c.Context, scrub.Present) // verify has reported the cause
	o := findings.Fresh(v, time.Now())
	o.Target = c.Advice
	return o.DiagnoseObjects()
}
