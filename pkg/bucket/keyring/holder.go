package keyring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/storeclock"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// holderTable has a Holder for each running process.
var holderTable = presence.Table{Prefix: bucket.KeyHolderPrefix, Renewal: 5 * time.Minute}

const maxHolder = 16 << 10

// Holder is a running process's report of the keys that it uses, stored in keyholders/{role}/{name}. It is not
// authenticated: a forgery can make a step happen earlier or later, but reveals no secret.
type Holder struct {
	Role   presence.Role  `json:"role"`
	Name   string         `json:"name"`
	Master string         `json:"master_key"`
	Seq    int64          `json:"seq"`               // newest version of the keyring that the process has read
	Writes datafile.KeyID `json:"data_key,omitzero"` // zero while the process writes plain files
	Fault  string         `json:"fault,omitempty"`   // a problem that the process has found with the bucket's keyring
}

func (h Holder) String() string { return fmt.Sprintf("%s %s", h.Role, h.Name) }

func (h Holder) key() string {
	name := strings.Map(func(c rune) rune { // sanitize the name, because a compactor may be named after its host
		if (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') {
			return c
		}
		return '-'
	}, strings.ToLower(h.Name))
	return bucket.KeyHolderPrefix + string(h.Role) + "/" + name
}

// processes describes a cluster's processes, as recorded in the bucket.
type processes struct {
	clock     storeclock.Clock  // has seen the locks
	cluster   *registry.Cluster // nil if missing; read before the other fields
	nodes     []registry.Node
	gone      []registry.Node // nodes that are deregistered
	unknown   []error         // invalid registrations
	elector   lock
	compactor lock
}

// lock is a leader lock. A released lock has no leader, but still records whether its last holder had a key.
type lock struct {
	leaderlock.Status
	exists bool
}

func readProcesses(ctx context.Context, st objectstore.Store) (p processes, err error) {
	head, err := registry.ReadHead(ctx, st)
	if errors.Is(err, registry.ErrNotFound) {
		return p, nil
	}
	if err != nil {
		return p, err
	}
	reg := registry.New(st, head.ClusterID)
	c, err := reg.ClusterEvenIfRetired(ctx)
	if err != nil {
		return p, err
	}
	p.cluster = &c
	list := reg.NewNodeList()
	if p.nodes, p.unknown, err = list.Refresh(ctx); err != nil {
		return p, err
	}
	p.gone = list.Gone()
	for key, l := range map[string]*lock{bucket.ElectorLockKey: &p.elector, bucket.CompactorLockKey: &p.compactor} {
		if l.Status, err = leaderlock.ReadStatus(ctx, st, key, head.ClusterID); bucket.Gone(err) {
			continue
		} else if err != nil {
			return p, err
		}
		l.exists = true
		p.clock.Saw(l.Modified)
	}
	return p, nil
}

// readHolders returns the holders whose processes may be running.
func readHolders(ctx context.Context, st objectstore.Store, p processes) (holders []Holder, err error) {
	listed, err := holderTable.List(ctx, st, &p.clock)
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", bucket.KeyHolderPrefix, err)
	}
	now := p.clock.Reached()
	for _, o := range listed {
		if holderTable.Expired(o, now) {
			continue
		}
		b, _, err := objectstore.ReadAll(ctx, st, o.Key, maxHolder)
		if bucket.Gone(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		var h Holder
		if json.Unmarshal(b, &h) != nil || h.key() != o.Key {
			return nil, fmt.Errorf("%q is damaged: delete it, and its process will write it again", o.Key)
		}
		registered := slices.ContainsFunc(p.nodes, func(n registry.Node) bool { return n.NodeID == h.Name && n.HasKey })
		// A node that was killed is deregistered long before its holder expires, so ignore the holders of unregistered
		// nodes. Keep recent holders, because a starting node isn't registered yet.
		if h.Role != presence.Node || registered || now.Sub(o.Modified) < time.Minute {
			holders = append(holders, h)
		}
	}
	return holders, nil
}

// Holders returns the reports of the processes that may be running.
func Holders(ctx context.Context, st objectstore.Store) ([]Holder, error) {
	p, err := readProcesses(ctx, st)
	if err != nil {
		return nil, err
	}
	return readHolders(ctx, st, p)
}
