//go:build linux

package faults

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/base/testutil/freeport"
	"github.com/netsy-io/netsy/internal/bucket/snapshot"
	"github.com/netsy-io/netsy/pkg/datafile"
	"github.com/netsy-io/netsy/pkg/objectstore/s3"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/test/internal/proc"
	"github.com/netsy-io/netsy/test/internal/tools"
)

// TestStart measures how long a node without a disk takes until it answers, when the
// bucket has a snapshot of -keys keys of 1 KiB, and what memory it needs. It asserts nothing
// about either; it is skipped by default.
func TestStart(t *testing.T) {
	c := planted(t)
	c.add("elector-1")
	c.start("elector-1")
	for run := range max(*runs, 1) {
		id := fmt.Sprintf("node-%d", run+1)
		c.add(id)
		c.measureStart(id)
		c.wipe(id)
	}
}

// TestStartAlone measures the same of a node that has the only elector in its process, and was killed
// and lost its disk.
func TestStartAlone(t *testing.T) {
	c := planted(t)
	c.add("node-1").args = []string{"--with-elector"}
	c.measureStart("node-1") // the first time nobody's lock or read lease is in the way
	for range max(*runs, 1) {
		c.wipe("node-1")
		c.measureStart("node-1")
	}
}

// planted is a cluster with the timings that one has by default, and a snapshot of -keys keys.
func planted(t *testing.T) *cluster {
	if *keys == 0 {
		t.Skip("nothing is measured without -keys")
	}
	var endpoint string
	c := newCluster(t, func(cfg map[string]any) {
		cfg["storage"].(map[string]any)["endpoint"] = endpoint
		delete(cfg, "heartbeat_interval")
		delete(cfg, "elector")
	})
	endpoint = c.bucket.direct(c.dir)
	c.plant(endpoint, *keys)
	return c
}

// measureStart starts a node and logs how long it takes until it answers, and with what.
func (c *cluster) measureStart(id string) {
	c.t.Helper()
	began := time.Now()
	c.start(id)
	kv := c.client(id)
	proc.Until(c.t, c.ctx, id+" answers", func(ctx context.Context) error {
		_, err := kv.Get(ctx, "start/0")
		return err
	})
	took, m := time.Since(began), c.members[id]
	c.t.Logf("%s: %d keys, first answer after %v, %v of processor time, peak memory %s",
		id, *keys, took.Round(10*time.Millisecond), processorTime(m.Pid()), peak(m.Pid()))
	for _, line := range c.events(m) {
		c.t.Log("  ", line)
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

// direct starts another server over the same directory, which processes reach without a
// front: nothing of the test's own is measured.
func (b *bucket) direct(dir string) (endpoint string) {
	bin, err := tools.Find("versitygw")
	if err != nil {
		b.t.Fatal(err)
	}
	addr := freeport.Addr(b.t)
	proc.Start(b.t, proc.Config{
		Name: "versitygw", Binary: bin, LogFile: filepath.Join(dir, "versitygw-direct.log"),
		Args: []string{"--quiet", "--port", addr, "--access", s3Access, "--secret", s3Secret, "--region", s3Region, "posix", b.root},
	})
	proc.Until(b.t, b.t.Context(), "versitygw listens", func(ctx context.Context) error {
		var d net.Dialer
		conn, err := d.DialContext(ctx, "tcp", addr)
		if err == nil {
			conn.Close()
		}
		return err
	})
	return "http://" + addr
}

// plant puts a lone snapshot into the bucket: what a cluster begins with that was restored.
func (c *cluster) plant(endpoint string, n int) {
	c.t.Helper()
	c.t.Setenv("AWS_ACCESS_KEY_ID", s3Access)
	c.t.Setenv("AWS_SECRET_ACCESS_KEY", s3Secret)
	store, err := s3.Open(c.ctx, s3.Config{Bucket: s3Bucket, Endpoint: endpoint, Region: s3Region, PathStyle: true})
	c.must(err)
	d, err := snapshot.NewDraft(c.dir)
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
	_, err = snapshot.New(store, snapshot.Options{Dir: c.dir}).Publish(c.ctx, d, nil)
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

var telling = regexp.MustCompile(`node_serving|elector_took_office|leader_lock_taken|snapshot_load|caught_up|primary_starting|primary_active|state_loaded|loading_|sealed`)

// events are the lines of a node's log that say where the time went.
func (c *cluster) events(m *member) (lines []string) {
	b, err := os.ReadFile(c.path(fmt.Sprintf("%03d-%s.log", c.started, m.id)))
	c.must(err)
	for line := range strings.Lines(string(b)) {
		if telling.MatchString(line) {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}
