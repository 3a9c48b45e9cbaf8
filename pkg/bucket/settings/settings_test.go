package settings

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/config"
)

const (
	window = "snapshot.restore_window"
	quota  = "quota_mb"

	noFile = "-" // in place of a value: the process has no file
	silent = "." // its file doesn't have the setting
)

// processes parses a list such as "node=720h node=- compactor=.".
func processes(path, list string) (all []Process) {
	for i, word := range strings.Fields(list) {
		role, value, _ := strings.Cut(word, "=")
		p := Process{Role: presence.Role(role), Name: fmt.Sprint(i)}
		if value == silent {
			p.File = map[string]string{}
		} else if value != noFile {
			p.File = map[string]string{path: value}
		}
		p.Own = p.File
		all = append(all, p)
	}
	return all
}

// recordOf parses a record such as "node=720h", or "" for an empty one.
func recordOf(path, text string, complete bool) Record {
	r := Record{Complete: complete}
	from, value, _ := strings.Cut(text, "=")
	r.Put(path, Value{Value: value, From: presence.Role(from)})
	return r
}

func TestSettle(t *testing.T) {
	for _, c := range []struct {
		name, path, old, running, want string
		incomplete, founding           bool
	}{
		{name: "the nodes agree", path: quota, running: "node=5 node=5 elector=-", want: "node=5"},
		{name: "a stray file", path: quota, running: "node=- node=- node=1"},
		{name: "a founder's file", path: quota, running: "node=- node=1", founding: true, want: "node=1"},
		{name: "the first upgraded node", path: quota, running: "node=1", incomplete: true, want: "node=1"},
		{name: "a rolling change", path: quota, old: "node=5", running: "node=6 node=5", want: "node=5"},
		{name: "its end", path: quota, old: "node=5", running: "node=6 node=6", want: "node=6"},
		{name: "removed from all files", path: quota, old: "node=5", running: "node=. node=. elector=-"},
		{name: "a machine lacks the file", path: quota, old: "node=5", running: "node=. node=-", want: "node=5"},
		{name: "a command stays", path: quota, old: "command=5", running: "node=6", want: "command=5"},
		{name: "one file lengthens", path: window, running: "node=- compactor=720h", want: "compactor=720h"},
		{name: "the longest wins", path: window, running: "node=48h node=720h node=1h", want: "node=720h"},
		{name: "one file doesn't shorten", path: window, running: "node=- node=10m"},
		{name: "nor does a compactor's", path: window, old: "node=720h", running: "node=. compactor=1h", want: "node=720h"},
		{name: "nor in a stopped cluster", path: window, old: "compactor=720h", running: "compactor=1h", want: "compactor=720h"},
		{name: "nor while old nodes run", path: window, old: "node=720h", running: "node=1h", incomplete: true, want: "node=720h"},
		{name: "all files shorten", path: window, old: "node=720h", running: "node=1h node=1h compactor=-", want: "node=1h"},
		{name: "the only file is lost", path: window, old: "compactor=720h", running: "node=. compactor=-", want: "compactor=720h"},
	} {
		got := Settle(recordOf(c.path, c.old, !c.incomplete), processes(c.path, c.running), c.founding)
		if want := recordOf(c.path, c.want, true); !maps.Equal(got.Values, want.Values) {
			t.Errorf("%s: got %v, want %v", c.name, got.Values, want.Values)
		}
	}
}

// everyCluster calls try with every record and every choice of files for four processes.
func everyCluster(try func(r Record, running []Process, founding bool)) {
	lists := []string{""}
	for _, role := range []string{"node", "node", "elector", "compactor"} {
		for _, list := range slices.Clone(lists) {
			for _, value := range []string{noFile, silent, "1h", "48h", "720h"} {
				lists = append(lists, list+" "+role+"="+value)
			}
		}
	}
	for _, list := range lists {
		for _, old := range []string{"", "node=48h", "node=1h", "compactor=48h", "command=48h"} {
			for mode := range 4 {
				try(recordOf(window, old, mode&1 == 0), processes(window, list), mode&2 == 0)
			}
		}
	}
}

func TestOnlyAgreementShortensTheRetention(t *testing.T) {
	shortened := 0
	everyCluster(func(r Record, running []Process, founding bool) {
		next := r
		next.Put(window, settle(r, running, founding, window))
		if again := settle(next, running, false, window); again.Value != next.Values[window].Value {
			t.Fatalf("%v with %v became %v and then %v, want a stable value", r, running, next, again)
		}
		old, recorded := r.Values[window]
		if !Shortens(window, Of(r, window), Of(next, window)) || !recorded && (founding || !r.Complete) {
			return
		}
		shortened++
		objects := func(p Process) bool {
			v, ok := p.File[window]
			return ok && v != Of(next, window) || p.File == nil && (p.Role == presence.Node || p.Role == old.From)
		}
		isNode := func(p Process) bool { return p.Role == presence.Node }
		if old.From == Command || !r.Complete || slices.ContainsFunc(running, objects) || !slices.ContainsFunc(running, isNode) {
			t.Fatalf("%v with %+v became %v, want no shorter retention", r, running, next)
		}
	})
	if shortened == 0 {
		t.Error("no case shortened the retention, want some")
	}
}

func TestNoProcessKeepsLessThanIsRecorded(t *testing.T) {
	everyCluster(func(r Record, running []Process, _ bool) {
		for _, p := range running {
			v, recorded := r.Values[window]
			got := Effective(p, r, window)
			if recorded && Shortens(window, v.Value, got) || Shortens(window, p.Own[window], got) {
				t.Fatalf("%+v keeps %s under %v, want the longer of the two", p, got, r)
			}
		}
	})
}

func TestKnowsRetention(t *testing.T) {
	for _, c := range []struct {
		record, file   string
		complete, want bool
	}{
		{"", noFile, false, false},
		{"", noFile, true, true},
		{"", silent, false, true},
		{"node=720h", noFile, false, true},
		{"command=for ever", "1h", true, false},
	} {
		if got := KnowsRetention(processes(window, "compactor="+c.file)[0], recordOf(window, c.record, c.complete)); got != c.want {
			t.Errorf("got %v, want %+v", got, c)
		}
	}
}

func TestStart(t *testing.T) {
	var r Record
	for path, v := range map[string]string{
		quota: "9", "replication.quorum": "0", "etcd_api": "kubernetes", "compaction_retention": "1h", "unknown": "1",
		"heartbeat_interval": "2s", "elector.primary_prior_timeout": "10s", "replication.quorum_timeout": "soon",
	} {
		r.Put(path, Value{Value: v, From: Command})
	}
	p := &config.Process{
		Cluster:      config.BucketDefaults(),
		FileSettings: map[string]string{quota: "0", "elector.primary_prior_timeout": "2s"},
		Overrides:    []string{"replication.quorum"},
	}
	self, conflicts := Start(p, presence.Node, r)
	want := *p.Cluster
	want.EtcdAPI, want.CompactionRetention = config.APIKubernetes, time.Hour
	if got := Follow(p.Cluster, self, r); *got != want || len(conflicts) != 1 {
		t.Errorf("got %+v and the conflicts %v, want %+v and one conflict", *got, conflicts, want)
	}

	r.Put("etcd_api", Value{})
	r.Put("compaction_retention", Value{})
	want.CompactionRetention = 0
	if got := Follow(p.Cluster, self, r); *got != want {
		t.Errorf("after a change: got %+v, want %+v", *got, want)
	}
}

func TestDifferences(t *testing.T) {
	for _, c := range []struct{ path, record, running, want string }{
		{quota, "", "node=- node=- node=1", "2:file"},
		{quota, "node=5", "node=- node=5 compactor=7", ""},
		{quota, "command=5", "node=6 node=6", "0:file 1:file"},
		{window, "", "node=- compactor=10m", "1:file"},
		{"elector.degradation_count", "", "node=- elector=1 elector=1", ""},
		{"durability.window", "command=5s", "node=- elector=-", "0:restart"},
	} {
		var got []string
		for _, d := range Differences(recordOf(c.path, c.record, true), processes(c.path, c.running)) {
			got = append(got, d.Name+":"+string(d.Cause))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("got %q, want %+v", got, c)
		}
	}
}

func TestSchedule(t *testing.T) {
	now := time.Now()
	for _, c := range []struct{ declared, gap, want time.Duration }{
		{time.Minute, time.Hour, time.Minute},
		{0, time.Hour, time.Hour},
		{0, time.Second, leastGap},
	} {
		if got := Schedule(c.declared, now.Add(-c.gap), now); got != c.want {
			t.Errorf("got %v, want %+v", got, c)
		}
	}
	if every := Schedule(0, time.Time{}, now); Overdue(24*time.Hour, every) || !Overdue(25*time.Hour, every) {
		t.Errorf("after a first run the schedule is %v, want one that just allows for a nightly run", every)
	}
}
