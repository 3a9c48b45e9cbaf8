//go:build linux

package faults

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore/s3"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/test/internal/cluster"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/s3server"
)

// TestStart measures how long a node without a disk takes until it answers, when the
// bucket has a snapshot of -keys keys of 1 KiB, and what memory it needs. It asserts nothing
// about either; it is skipped by default.
func TestStart(t *testing.T) {
	c := planted(t)
	c.Elector("elector-1").Start()
	for run := range max(*runs, 1) {
		m := c.Node(fmt.Sprintf("node-%d", run+1))
		c.measureStart(m)
		m.Wipe()
	}
}

// TestStartAlone measures the same of a node that has the only elector in its process, and was killed
// and lost its disk.
func TestStartAlone(t *testing.T) {
	c := planted(t)
	node := c.Node("node-1")
	node.Args = []string{"--with-elector"}
	c.measureStart(node) // the first time nobody's lock or read lease is in the way
	for range max(*runs, 1) {
		node.Wipe()
		c.measureStart(node)
	}
}

// planted is a cluster with the timings that one has by default, and a snapshot of -keys keys.
func planted(t *testing.T) *site {
	if *keys == 0 {
		t.Skip("nothing is measured without -keys")
	}
	c := newCluster(t, nil, defaultTimings...)
	c.Set("storage.endpoint", c.Bucket.Server.URL()) // without a proxy, so that none of the test's own work is measured
	c.plant(*keys)
	return c
}

// measureStart starts a node and logs how long it takes until it answers, and with what.
func (c *site) measureStart(m *cluster.Member) {
	c.t.Helper()
	began := time.Now()
	m.Start()
	kv := m.Client()
	proc.Until(c.t, c.ctx, m.ID+" answers", func(ctx context.Context) error {
		_, err := kv.Get(ctx, "start/0")
		return err
	})
	took := time.Since(began)
	c.t.Logf("%s: %d keys, first answer after %v, %v of processor time, peak memory %s",
		m, *keys, took.Round(10*time.Millisecond), processorTime(m.Pid()), peak(m.Pid()))
	for line := range strings.Lines(m.Out.String()) {
		if telling.MatchString(line) {
			c.t.Log("  ", strings.TrimSpace(line))
		}
	}
}

// processorTime is what a process has used, in user and kernel mode.
func processorTime(pid int) time.Duration {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:])) // from the third on
	var ticks int64
	for _, f := range fields[11:13] {
		n, _ := strconv.ParseInt(f, 10, 64)
		ticks += n
	}
	return time.Duration(ticks) * time.Second / 100 // USER_HZ
}

// plant puts a lone snapshot into the bucket: what a cluster begins with that was restored.
func (c *site) plant(n int) {
	c.t.Helper()
	store, err := s3.Open(c.ctx, s3server.Config(c.Bucket.Server.URL()))
	c.must(err)
	d, err := snapshot.NewDraft(c.Dir)
	c.must(err)
	defer d.Close()
	rng, half := rand.NewChaCha8([32]byte{}), make([]byte, 512)
	for i := range n + 1 {
		rev := record.Revision(i + 1)
		rng.Read(half)
		r := record.Record{Revision: rev, Epoch: 1, Key: fmt.Appendf(nil, "start/%d", i), Value: []byte(hex.EncodeToString(half)), Created: true, CreateRevision: rev, Version: 1, LeaderID: "planted"}
		if i == n {
			r = record.EpochStart(rev, 1, "planted", record.KeyState{}, time.Now())
		}
		c.must(d.Write(&r))
	}
	info, err := d.Finish(datafile.Header{CreatedAt: time.Now()})
	c.must(err)
	_, err = snapshot.New(store, snapshot.Options{Dir: c.Dir}).Publish(c.ctx, d, nil)
	c.must(err)
	c.t.Logf("a snapshot of %d records, %d MB", info.Records, info.Size>>20)
}

// peak is the most memory that a process had.
func peak(pid int) string {
	f, err := os.Open(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		if v, ok := strings.CutPrefix(s.Text(), "VmHWM:"); ok {
			return strings.TrimSpace(v)
		}
	}
	return "unknown"
}

// telling matches the lines of a node's log that say where the time went.
var telling = regexp.MustCompile(`node_serving|elector_took_office|leader_lock_taken|snapshot_load|caught_up|primary_starting|primary_active|state_loaded|loading_|sealed`)
