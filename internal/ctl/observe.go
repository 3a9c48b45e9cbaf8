package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/internal/bucket/keyring"
	"github.com/netsy-io/netsy/internal/ctl/target"
	"github.com/netsy-io/netsy/internal/kv/mvcc"
	"github.com/netsy-io/netsy/internal/status/clusterview"
	"github.com/netsy-io/netsy/internal/status/findings"
)

// observation is the input to the diagnosis in status, verify and recover.
type observation struct {
	*findings.Observation
	unasked error // why the nodes were not queried, or nil if they were
}

// observe reads the bucket's documents, and queries the nodes if it has credentials. A bucket without a cluster is not
// an error.
func (b *clusterBucket) observe(c *cli.Context) (o observation, err error) {
	from := clusterview.Options{Store: b.store, ClusterID: b.clusterID}
	d, unasked := dialer(c, b.clusterID)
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
	o.unasked, o.URL = unasked, chosen(c).URL()
	o.Target = adviceTarget(c)
	return o, nil
}

// observeDisk reads the last bucket state recorded in a stopped node's data directory.
func observeDisk(ctx context.Context, dir string) (d *findings.Disk, err error) {
	d = &findings.Disk{}
	if d.Dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	switch peeked, err := mvcc.Peek(ctx, dir); {
	case errors.Is(err, mvcc.ErrLocked):
		return nil, fmt.Errorf("%w: its node is running and reachable, so leave out --data-dir", err)
	case err != nil:
		return nil, err
	case !peeked.Used || json.Unmarshal(peeked.Lineage, &d.Seen) != nil:
		return nil, fmt.Errorf("%s has no record of a cluster: name the directory that the node has as --data-dir", dir)
	}
	return d, nil
}

func findingsTable(w io.Writer, found []findings.Finding) {
	for _, f := range found {
		fmt.Fprintf(w, "\n%s: %s\n", strings.ToUpper(string(f.Level)), f)
	}
}

// diagnosedError reports a finding that prevents a command from continuing.
type diagnosedError struct{ findings.Finding }

func (e *diagnosedError) Error() string { return e.String() }
