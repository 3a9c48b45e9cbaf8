package settings

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/config"
)

// choices has settings of each kind: live or not, with or without risk, and for each role.
var choices = map[string][]string{
	quota:                                 {"5", "9"},
	window:                                {"1h", "720h"},
	"etcd_api":                            {"etcd", "kubernetes"},
	"heartbeat_interval":                  {"100ms", "200ms"},
	"durability.window":                   {"5s", "30s"},
	"durability.accept_quorum_loss_after": {"1m", "10m"},
	"snapshot.threshold_records":          {"7", "70"},
}

// fleet is a cluster whose machines get one cluster file, or lack it.
type fleet struct {
	*rapid.T
	record   Record
	machines []config.Process // as of each one's last start
	running  []Process
	files    []map[string]string // every version of the file; the last is the present one
	commands map[string]string
	serial   int
}

// start restarts a process with its machine's settings, and checks what it then uses.
func (f *fleet) start(i int) {
	m, old := &f.machines[i], f.running[i]
	m.Cluster = config.BucketDefaults()
	for path, v := range m.FileSettings {
		if err := m.Cluster.Set(path, v); err != nil {
			f.Fatal(err)
		}
	}
	before := f.record
	p, _ := Start(m, old.Role, before)
	p.Name, p.BuiltIn = old.Name, old.BuiltIn
	f.running[i] = p
	f.record = Settle(f.record, f.running, false)

	for path := range choices {
		_, inFile := p.File[path]
		reverted := p.File != nil && old.File[path] == before.Values[path].Value
		nodeWithFile := p.File != nil && p.Role == presence.Node
		risky := path == "durability.window" || path == "durability.accept_quorum_loss_after"
		want := cmp.Or(p.File[path], f.commands[path], Default(path))
		switch {
		case path == window, !Uses(p, path):
			continue
		case inFile, reverted, nodeWithFile, p.Unedited && risky:
		case p.File == nil:
			want = Of(before, path)
		default: // an elector that has missed the change may inherit it from the nodes
			continue
		}
		if got := Effective(p, before, path); got != want {
			f.Fatalf("%+v starts with %s=%s under %v, want %s", p, path, got, before, want)
		}
	}
}

func (f *fleet) deploy(i int) {
	f.machines[i] = config.Process{FileSettings: f.files[len(f.files)-1]}
	f.start(i)
}

// checkStatus requires that exactly the stale values are reported as such.
func (f *fleet) checkStatus(*rapid.T) {
	differences := Differences(f.record, f.running)
	for i, p := range f.running {
		fresh, _ := Start(&f.machines[i], p.Role, f.record)
		for path := range choices {
			stale := Uses(p, path) && Effective(p, f.record, path) != Effective(fresh, f.record, path)
			named := slices.ContainsFunc(differences, func(d Difference) bool {
				return d.Name == p.Name && d.Setting == path && d.Cause == ByStart
			})
			if named != stale {
				f.Fatalf("%s of %+v under %v is named as stale: %t, want %t", path, p, f.record, named, stale)
			}
		}
	}
}

func TestRollbacks(t *testing.T) {
	paths := rapid.SampledFrom(slices.Sorted(maps.Keys(choices)))
	layouts := rapid.SampledFrom([]string{"node=-", "node=- elector=-", "node=- node=- node=- elector=- elector=-"})
	rapid.Check(t, func(t *rapid.T) {
		f := &fleet{T: t, files: []map[string]string{{}}, commands: map[string]string{}}
		f.record.Complete = true
		f.running = processes("", layouts.Draw(t, "layout"))
		f.running[0].BuiltIn = []presence.Role{presence.Elector, presence.Compactor}
		f.machines = make([]config.Process, len(f.running))
		var all []int
		for i := range f.running {
			f.deploy(i)
			all = append(all, i)
		}
		one := rapid.SampledFrom(all)
		rollOut := func(file map[string]string) {
			f.files = append(f.files, file)
			order := rapid.Permutation(all).Draw(t, "order")
			for _, i := range order[rapid.IntRange(0, 1).Draw(t, "left out"):] {
				f.deploy(i)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"": f.checkStatus,
			"edit": func(t *rapid.T) {
				file, path := maps.Clone(f.files[len(f.files)-1]), paths.Draw(t, "path")
				file[path] = rapid.SampledFrom(choices[path]).Draw(t, "value")
				rollOut(file)
			},
			"revert":  func(t *rapid.T) { rollOut(rapid.SampledFrom(f.files).Draw(t, "file")) },
			"restart": func(t *rapid.T) { f.start(one.Draw(t, "process")) },
			"replace": func(t *rapid.T) {
				i := one.Draw(t, "process")
				f.serial++
				f.running[i].Name = fmt.Sprint("new-", f.serial)
				f.machines[i] = config.Process{UneditedFile: rapid.Bool().Draw(t, "package")}
				f.start(i)
			},
			"set": func(t *rapid.T) {
				path := paths.Draw(t, "path")
				f.commands[path] = rapid.SampledFrom(choices[path]).Draw(t, "value")
				f.record.Put(path, Value{Value: f.commands[path], From: Command})
			},
			"unset": func(t *rapid.T) {
				path := paths.Draw(t, "path")
				delete(f.commands, path)
				f.record.Put(path, Value{})
				f.record = Settle(f.record, f.running, false)
			},
		})
	})
}

func TestAFileInheritsFromOtherRoles(t *testing.T) {
	const path = "heartbeat_interval"
	running := processes(path, "node=100ms elector=.")
	r := Settle(Record{Complete: true}, running, false)
	elector, _ := Restart(running[1], r)
	if got := Effective(elector, r, path); got != "100ms" {
		t.Errorf("the elector has %s, want the nodes' 100ms", got)
	}
}
