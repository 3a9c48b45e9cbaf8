package node

import (
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/kv/disklog"
	"github.com/netsy-io/netsy/pkg/kv/mvcc"
	"github.com/netsy-io/netsy/pkg/node/primary"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

func TestWhatATermEndsFor(t *testing.T) {
	for _, c := range []struct {
		err      error
		reason   primary.Reason
		degrades bool
	}{
		{primary.ErrStorageUnavailable, primary.BucketUnreachable, true},
		{objectstore.ErrUnavailable, primary.BucketUnreachable, true},
		{objectstore.ErrPermanent, primary.BucketUnreachable, true},
		{objectlog.ErrOutcomeUnknown, primary.BucketUnreachable, true},
		{&objectlog.ChainError{Kind: objectlog.ErrGap, Err: errors.New("x")}, primary.BucketUnusable, true},
		{errors.New("a bug"), primary.Unexpected, true},
		{primary.ErrDeposed, primary.Superseded, false},
		{&primary.HigherEpochError{}, primary.Superseded, false},
		{fmt.Errorf("%w: %w", primary.ErrDeposed, objectstore.ErrUnavailable), primary.Superseded, false},
		{primary.ErrStopped, primary.Stopped, false},
		{objectlog.ErrSlotFreed, primary.Superseded, false},
		{&disklog.PromisedError{}, primary.Superseded, false},
		{&disklog.ServedError{}, primary.Superseded, false},
		{disklog.ErrDisk, primary.DiskFailed, false},
		{disklog.ErrPoisoned, primary.DiskFailed, false},
		{disklog.ErrCorrupt, primary.DiskFailed, false},
	} {
		reason := primary.ReasonOf(fmt.Errorf("wrapped: %w", c.err))
		if degrades := storageTrouble(reason) != ""; reason != c.reason || degrades != c.degrades {
			t.Errorf("%v: reason %s, degrades: %t; want %s, %t", c.err, reason, degrades, c.reason, c.degrades)
		}
	}
}

// A node that is waiting for its disk to recover stops if the store turns out to be unusable.
func TestDegradationGrows(t *testing.T) {
	dir := t.TempDir()
	st, err := mvcc.Open(t.Context(), mvcc.Options{Dir: dir, ClusterID: "c", NodeID: "n"})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{mvcc: st, log: hclog.NewNullLogger(), failedCh: make(chan struct{})}
	db, err := sql.Open("sqlite3", filepath.Join(dir, "netsy.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), "UPDATE meta SET compact_revision = compact_revision + 1"); err != nil { // simulate another process
		t.Fatal(err)
	}
	if err := (healthSource{peerNode: peerNode{n}}).CheckDisk(t.Context()); n.fatal() == nil {
		t.Errorf("the check returned %v, want the node to stop", err)
	}
	if err := n.closeStore(n.fatal(), nil); !errors.Is(err, disklog.ErrPoisoned) {
		t.Error(err)
	}
}

func TestWhatIsDamage(t *testing.T) {
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{disklog.ErrDisk, false},
		{disklog.ErrPoisoned, false},
		{disklog.ErrCorrupt, true},
		{fmt.Errorf("node: %w", disklog.ErrCorrupt), true},
		{errors.Join(disklog.ErrCorrupt, disklog.ErrDisk), false},
	} {
		if damaged(c.err) != c.want {
			t.Errorf("%v: %t", c.err, !c.want)
		}
	}
}
