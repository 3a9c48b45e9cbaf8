package configcmd

import (
	"maps"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
)

func assigned(t testing.TB, line string) map[string]settings.Value {
	t.Helper()
	values, err := parseAssignments(strings.Fields(line))
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func TestEffectsOfSettings(t *testing.T) {
	file := map[string]string{"compaction_interval": "1m", "snapshot.keep_daily": "30", "elector.primary_prior_timeout": "2s"}
	f := settingsFacts{nodes: 5, inUse: 90 << 20, users: 2}
	f.reports = []settings.Process{{Role: presence.Node, Name: "a", File: file, Own: file}}
	for line, want := range map[string]string{
		"quota_mb=8":             "puts will be refused",
		"quota_mb=100":           "soon be refused",
		"quota_mb=1G":            "",
		"quota_mb=0":             "",
		"etcd_api=kubernetes":    "locks out this cluster's 2 users",
		"replication.quorum=5":   "it needs 6 nodes",
		"replication.quorum=4":   "without 5 of the 5",
		"replication.quorum=2":   "",
		"replication.quorum=1":   "lost with 2 of the 5",
		"replication.quorum=0":   "waits for object storage",
		"replication.quorum=-1":  "",
		"durability.window=5s":   "loses up to 5s",
		"compaction_interval=2m": "no effect on node a while its file sets compaction_interval=1m",
		"compaction_interval=1m": "",
		"snapshot.keep_daily=2w": "no effect on node a",
		"snapshot.keep_daily=90": "",

		"durability.accept_quorum_loss_after=1m":                 "without an operator",
		"replication.chunk_buffer.threshold_age_minutes=1h":      "only on the voters' disks",
		"elector.primary_prior_timeout=1m":                       "stop writes for 1m",
		"heartbeat_interval=1s elector.primary_prior_timeout=4s": "heartbeat_interval has no effect on node a",
	} {
		values := assigned(t, line)
		got := strings.Join(f.warnings(settings.Record{}, settings.Record{Values: values}, values), "\n")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s warns %q, want %q", line, got, want)
		}
	}
}

func TestUnsetWhileANodeIsStopped(t *testing.T) {
	file := map[string]string{"quota_mb": "4", "snapshot.keep_daily": "30"}
	doc := &settings.Document{Processes: []settings.Process{{Role: presence.Node, Name: "a", File: file, Own: file}}}
	values := map[string]settings.Value{"quota_mb": {}, "snapshot.keep_daily": {}}
	(&settingsFacts{stopped: []string{"a"}}).dropStoppedFiles(doc, values)
	if got := withValues(doc, values).Values; len(got) != 1 || got["snapshot.keep_daily"].Value != "30" {
		t.Errorf("the record has %v, want only the retention", got)
	}
}

func FuzzAssignments(f *testing.F) {
	for _, seed := range []string{"quota_mb=1", "snapshot.retention 1.5d", "etcd_api=ETCD quota_mb", "="} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, line string) {
		values, err := parseAssignments(strings.Fields(line))
		if err != nil {
			return
		}
		var canonical []string
		for path, v := range values {
			canonical = append(canonical, path+"="+v.Value)
		}
		if again, err := parseAssignments(canonical); err != nil || !maps.Equal(again, values) {
			t.Errorf("%q became %v (%v), want %v", canonical, again, err, values)
		}
	})
}
