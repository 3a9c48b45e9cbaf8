package ctl_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// bucketKind is a bucket that holds etcd's data, and no cluster.
type bucketKind struct {
	name     string
	state    registry.CutoverState
	followed bool
	reason   string // a pattern for what a refusal must say
}

var bucketKinds = []bucketKind{
	{"followed", registry.CutoverFollowing, true, "follows an etcd"},
	{"followed and pending", registry.CutoverPending, true, "follows an etcd|is pending"},
	{"followed and aborted", registry.CutoverAborted, true, "follows an etcd|aborted"},
	{"pending", registry.CutoverPending, false, "is pending"},
	{"aborted", registry.CutoverAborted, false, "aborted"},
	{"revoked", registry.CutoverRevoked, false, "is revoked|after its hand-over"},
	{"finished", registry.CutoverDone, false, "handed over|is done"},
}

const (
	works   = ""
	refuses = "KIND" // stands for the kind's reason
)

// onEveryKind has each command that takes a bucket: its arguments, and a pattern for its error on a
// followed bucket and on the others.
var onEveryKind = map[string]struct{ args, followed, others string }{
	"setup":                   {"--out folder", works, works},
	"status":                  {"", "^$|is pending", refuses},
	"top":                     {"", refuses, refuses},
	"cost":                    {"", refuses, refuses},
	"history":                 {"a", works, works},
	"get":                     {"a", works, works},
	"diff":                    {"--since 2", works, works},
	"du":                      {"", works, works},
	"undo":                    {"a --at 2 --yes", "--endpoints", refuses},
	"pin add":                 {"new", works, refuses},
	"pin list":                {"", works, works},
	"pin remove":              {"new", works, "no such pin"},
	"backup":                  {"--into ./copy", refuses, refuses},
	"restore":                 {"--at now --into ./trial", works, works},
	"rescue":                  {"--from-node 127.0.0.1:1 --into ./rescued", refuses, refuses},
	"import etcd":             {"--snapshot ../etcd.db", refuses, "not empty"},
	"init":                    {"", refuses, "not empty|already holds a cluster"},
	"import keys":             {"../keys --yes", refuses, refuses},
	"export etcd":             {"--out db", works, works},
	"export keys":             {"--prefix a --out keys", works, works},
	"compare":                 {"", "which etcd", "which etcd"},
	"cluster show":            {"", refuses, refuses},
	"cluster nodes":           {"", refuses, refuses},
	"cluster members":         {"", refuses, refuses},
	"cluster quota list":      {"", refuses, refuses},
	"cluster quota set":       {"role --mb 1", refuses, refuses},
	"cluster step-down":       {"", refuses, refuses},
	"cluster transfer":        {"n", refuses, refuses},
	"cluster forget":          {"n", refuses, refuses},
	"cluster recover":         {"--from-nodes --yes", refuses, refuses},
	"cluster trust":           {"bucket", refuses, refuses},
	"cluster move":            {"--into ./moved --yes", refuses, refuses},
	"bucket verify":           {"", works, works},
	"bucket log":              {"", works, works},
	"bucket snapshot list":    {"", works, works},
	"bucket snapshot create":  {"", refuses, refuses},
	"bucket snapshot verify":  {"--all", works, works},
	"bucket datafile inspect": {"FILE", works, works},
	"bucket datafile cat":     {"FILE", works, works},
	"bucket datafile verify":  {"FILE", works, works},
	"bucket datafile diff":    {"FILE FILE", works, works},
	"config validate":         {"../sample.jsonc", works, works},
	"config show":             {"", works, works},
	"config set":              {"snapshot.keep=5 --yes", works, "^$|" + refuses},
	"config unset":            {"snapshot.keep --yes", works, "^$|" + refuses},
	"encryption list":         {"", works, works},
	"encryption add":          {"../master.key", refuses, "not encrypted"},
	"encryption rotate":       {"", refuses, "not encrypted"},
	"encryption retire":       {"plain", refuses, "not encrypted"},
	"encryption enable":       {"--encryption-key ../master.key", refuses, refuses},
	"encryption cancel":       {"", refuses, refuses},
}

// misleading matches advice that is for a cluster.
var misleading = regexp.MustCompile(`emptied|certificate|no elector|start the cluster|--from-nodes|restart (each|every|the)`)

func commandsWithBucket(path string, specs []*command.Spec) (names []string) {
	for _, s := range specs {
		if command.FindFlag(s.CLI().Flags, "bucket") != nil {
			names = append(names, path+s.Name)
		}
		names = append(names, commandsWithBucket(path+s.Name+" ", s.Subcommands)...)
	}
	return names
}

func (k bucketKind) record(t *testing.T, st objectstore.Store) {
	now := time.Now()
	c := registry.Cutover{State: k.state, Fence: 1, Origin: 4}
	if k.followed {
		c.Followed = registry.Followed{Since: now, Gaps: []registry.Gap{{Before: 4}}}
		report := etcdfollower.Report{At: now, Synced: now, Interval: time.Hour, Revision: 4}
		testutil.Must(t, etcdfollower.WriteReport(t.Context(), st, report))
	}
	testutil.Must(t, registry.RestoreFollowed(t.Context(), st, c))
}

func TestEveryCommandKnowsEveryKindOfBucket(t *testing.T) {
	testutil.Heavy(t)
	for _, kind := range bucketKinds {
		t.Run(kind.name, func(t *testing.T) {
			config, st := ctltest.EmptyBucket(t)
			bucket := filepath.Join(filepath.Dir(config), "objects")
			snapshot := ctltest.EtcdFile(t, "a", "b")
			t.Chdir(filepath.Dir(snapshot))
			ctltest.MustRun(t, "import", "etcd", "--keep-revisions", "--snapshot", snapshot, "--bucket", bucket)
			ctltest.MustRun(t, "export", "keys", "--prefix", "a", "--out", "keys", "--bucket", bucket)
			ctltest.MustRun(t, "encryption", "generate", "master.key")
			testutil.Must(t, os.WriteFile("sample.jsonc", []byte("{}"), 0o600))
			kind.record(t, st)
			testutil.Must(t, os.Mkdir("work", 0o700))
			t.Chdir("work")
			for _, name := range commandsWithBucket("", ctl.CommandTree()) {
				kind.check(t, name, bucket)
			}
		})
	}
}

func (k bucketKind) check(t *testing.T, name, bucket string) {
	row, listed := onEveryKind[name]
	if !listed {
		t.Errorf("%s needs a row in onEveryKind", name)
		return
	}
	want := row.others
	if k.followed {
		want = row.followed
	}
	if want == works {
		want = "^$"
	}
	want = strings.ReplaceAll(want, refuses, k.reason)
	args := strings.ReplaceAll(row.args, "FILE", filepath.Join(bucket, objectlog.SnapshotKey(4)))
	out, err := ctltest.Run(t, append(strings.Fields(name+" "+args), "--bucket", bucket)...)
	var got string
	if err != nil {
		got = strings.ReplaceAll(err.Error(), bucket, "BUCKET") // its path has the test's name
	}
	if !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("%s: got the error %q, want %q", name, got, want)
	} else if advice := misleading.FindString(out + got); advice != "" {
		t.Errorf("%s says %q:\n%s%s", name, advice, out, got)
	}
}
