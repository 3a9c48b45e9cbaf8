package undo

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/bucket"
	"github.com/netsy-io/netsy/pkg/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/bucket/objectlog"
	"github.com/netsy-io/netsy/pkg/history/query"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
	"github.com/netsy-io/netsy/pkg/record"
)

// play writes a history from a script, one word per second. "KEY" writes an object whose UID is its name, "KEY<OWNER"
// gives it a controller, "~KEY" begins its deletion, "-KEY" removes it, and "." skips a second. "KEY=NAME" writes one
// of the values below. A follower has copied the words between "[" and "]" in a catch-up.
func play(t *testing.T, script string) *buckettest.Fixture {
	b := buckettest.New(t)
	b.Seal(1)
	leader := ""
	for word := range strings.FieldsSeq(script) {
		if id, isBracket := map[string]string{"[": bucket.CatchUpID, "]": ""}[word]; isBracket {
			leader, word = id, "."
		}
		word, value, _ := strings.Cut(word, "=")
		key, owner, _ := strings.Cut(strings.TrimLeft(word, "~-"), "<")
		o := kubetest.Object{Kind: "Any", UID: key[strings.LastIndex(key, "/")+1:], Deleting: word[0] == '~'}
		if owner != "" {
			o.Owners = []kube.Owner{{Name: owner, UID: owner, Controller: true}}
		}
		key = strings.Replace(key, "record/", "secrets/n/"+kube.ReleaseRecordPrefix+"app.", 1)
		if key[0] != '/' {
			key = "/registry/" + strings.Replace(key, "crd/", definitions[1:], 1)
		}
		r := record.Record{Key: []byte(key), Deleted: word[0] == '-', LeaderID: leader}
		if !r.Deleted {
			r.Value = []byte(cmp.Or(strings.Replace(values[value], "UID", key, 1), o.Protobuf()))
		}
		b.Add(r)
		b.Flush()
	}
	return b
}

var values = map[string]string{
	"app":          objectWith(`"annotations": {"meta.helm.sh/release-name": "app", "meta.helm.sh/release-namespace": "n"}`),
	"hook":         objectWith(`"annotations": {"helm.sh/hook": "pre-delete"}`),
	"deployed":     objectWith(`"labels": {"owner": "helm", "status": "deployed"}`),
	"uninstalling": objectWith(`"labels": {"owner": "helm", "status": "uninstalling"}`),
	"uninstalled":  objectWith(`"labels": {"owner": "helm", "status": "uninstalled"}`),
	"enc":          "k8s:enc:",
	"longer":       "k8s:enc:" + strings.Repeat("x", 32),
	"january":      "k8s:enc:aescbc:v1:january:x",
	"february":     "k8s:enc:aescbc:v1:february:x",
	"gcm":          "k8s:enc:aesgcm:v1:january:x",
	"listsV1":      `{"apiVersion": "v1", "kind": "Any", "spec": {"versions": [{"name": "v2"}, {"name": "v1"}]}}`,
	"lacksV1":      `{"apiVersion": "v1", "kind": "Any", "spec": {"versions": [{"name": "v2"}]}}`,
	"reclaimed":    kubetest.Object{Kind: "PersistentVolume", Spec: kubetest.Field(5, "Delete")}.Protobuf(),
	"expired":      finishedJob(0),
	"finished":     finishedJob(3600),
}

func objectWith(metadata string) string {
	return `{"apiVersion": "v1", "kind": "Any", "metadata": {"uid": "UID", ` + metadata + `}}`
}

// finishedJob returns a Job that has finished when a script begins.
func finishedJob(ttl int) string {
	return fmt.Sprintf(`{"apiVersion": "batch/v1", "kind": "Job", "spec": {"ttlSecondsAfterFinished": %d},
		"status": {"conditions": [{"type": "Complete", "status": "True", "lastTransitionTime": "2023-11-14T22:13:20Z"}]}}`, ttl)
}

// comesBack returns the names of a deletion's keys with their version numbers, or the error.
func comesBack(t *testing.T, b *buckettest.Fixture, sel query.Selection, span Span) string {
	s, err := ReadDeletion(t.Context(), replay.Source{Store: b.Store}, sel, span, "")
	if err != nil {
		return err.Error()
	}
	defer s.Close()
	var all []string
	for key, k := range s.keys {
		r, err := s.record(k.intact)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, fmt.Sprint(strings.TrimPrefix(key[strings.LastIndex(key, "/")+1:], kube.ReleaseRecordPrefix), "@", r.Version))
	}
	slices.Sort(all)
	return fmt.Sprint(all)
}

const openShift = "/kubernetes.io/namespaces/n /kubernetes.io/jobs/n/a /openshift.io/routes/n/r " +
	"/openshift.io/oauth/n/token ~/kubernetes.io/namespaces/n -/openshift.io/routes/n/r -/openshift.io/oauth/n/token " +
	". . . -/kubernetes.io/jobs/n/a -/kubernetes.io/namespaces/n"

// The result must not depend on the revision of the newest snapshot.
func TestReadDeletion(t *testing.T) {
	testutil.Heavy(t)
	type sel = query.Selection
	const web = "deployments/n/web replicasets/n/rs<web "
	inN := sel{Namespace: "n"}
	for name, c := range map[string]struct {
		script string
		sel    sel
		want   string
	}{
		"the last versions before the deletion began": {
			"namespaces/n jobs/n/a jobs/n/a ~namespaces/n jobs/n/a . . . ~jobs/n/a -jobs/n/a . . . -namespaces/n", inN, "[a@2 n@1]"},
		"deleted on purpose, though removed later": {
			web + "namespaces/n jobs/n/a ~jobs/n/a -deployments/n/web ~namespaces/n -jobs/n/a -replicasets/n/rs -namespaces/n", inN, "[n@1]"},
		"still terminating": {"namespaces/n jobs/n/a ~namespaces/n -jobs/n/a", inN, "[a@1 n@1]"},
		"cancelled":         {"namespaces/n jobs/n/a ~namespaces/n -jobs/n/a namespaces/n", inN, "[a@1 n@1]"},
		"a namespace that stays": {
			"jobs/n/old jobs/n/a jobs/n/b pods/n/p<x -jobs/n/old . . -jobs/n/a -jobs/n/b . . -pods/n/p", inN, "[a@1 b@1]"},
		"a namespace that came back before": {
			"namespaces/n jobs/n/a ~namespaces/n -jobs/n/a -namespaces/n namespaces/n jobs/n/a jobs/n/a -jobs/n/a", inN, "[a@2]"},
		"a namespace with its definition": {
			"crd/as.x.io namespaces/n x.io/as/n/a x.io/as/m/b ~crd/as.x.io ~namespaces/n -x.io/as/n/a -x.io/as/m/b -crd/as.x.io -namespaces/n",
			inN, "[a@1 as.x.io@1 n@1]"},
		"in the background": {
			web + "replicasets/n/old<web -replicasets/n/old -deployments/n/web . . . -replicasets/n/rs",
			sel{Namespace: "n", Object: "deploy/web"}, "[rs@1 web@1]"},
		"in the foreground": {
			web + "~deployments/n/web -replicasets/n/rs -deployments/n/web", sel{Object: "/registry/deployments/n/web"}, "[rs@1 web@1]"},
		"pruned after its owner came back": {
			web + "-deployments/n/web deployments/n/web -replicasets/n/rs", sel{Namespace: "n", Object: "deploy/web"}, "[web@1]"},
		"a definition": {
			"crd/as.x.io x.io/as/n/old x.io/as/n/a x.io/as/m/b secrets/m/s<b -x.io/as/n/old ~crd/as.x.io -x.io/as/n/a -x.io/as/m/b " +
				"-crd/as.x.io -secrets/m/s", sel{Object: "crd/as.x.io"}, "[a@1 as.x.io@1 b@1 s@1]"},
		"changed by the same command":  {"jobs/n/a jobs/n/b -jobs/n/a jobs/n/b -jobs/n/b", inN, "[a@1 b@1]"},
		"a Job's TTL":                  {"jobs/n/a=finished jobs/n/b=expired -jobs/n/a . . ~jobs/n/b -jobs/n/b", inN, "[a@1]"},
		"encrypted, in the foreground": {"secrets/n/s=enc secrets/n/s=longer -secrets/n/s", sel{Namespace: "n", Object: "secret/s"}, "[s@1]"},
		"encrypted, and just rotated":  {"secrets/n/s=enc secrets/n/s=enc -secrets/n/s", inN, "[s@2]"},
		"encrypted, and grown earlier": {"secrets/n/s=enc secrets/n/s=longer . . . . . . . . . . -secrets/n/s", inN, "[s@2]"},
		"helm uninstall": {
			"record/v1 record/v2=deployed clusterroles/c=app roles/m/r=app clusterroles/other record/v2=uninstalling jobs/n/h=hook " +
				"-jobs/n/h -clusterroles/other -clusterroles/c . . -roles/m/r -record/v1 -record/v2", inN, "[app.v1@1 app.v2@1 c@1 r@1]"},
		"helm uninstall --keep-history": {
			"record/v1=deployed clusterroles/c=app record/v1=uninstalling -clusterroles/c record/v1=uninstalled", inN, "[app.v1@1 c@1]"},
		"helm uninstall, encrypted": {
			"record/v1=enc clusterroles/c=app secrets/n/s=enc record/v1=enc record/v1=enc -secrets/n/s -clusterroles/c record/v1=enc . . -record/v1",
			inN, "[app.v1@2 c@1 s@1]"},
		"an encrypted record that an upgrade prunes": {
			"clusterroles/c=app record/v1=enc record/v1=enc record/v2=enc record/v1=enc -clusterroles/c -record/v1", inN, "[app.v1@3]"},
		"an encrypted release with its namespace": {
			"namespaces/n record/v1=enc roles/n/r=app record/v1=enc record/v1=longer ~namespaces/n -roles/n/r -record/v1 -namespaces/n",
			inN, "[app.v1@3 n@1 r@1]"},
		"one key":      {"/k/a /k/ab -/k/a /k/a /k/a -/k/a -/k/ab", sel{Object: "/k/a"}, "[a@2]"},
		"a prefix":     {"/k/a /k/b /l/c -/k/a -/k/b -/l/c", sel{Prefix: "/k/"}, "[b@1]"},
		"steady churn": {"jobs/n/a -jobs/n/a jobs/n/b -jobs/n/b jobs/n/c -jobs/n/c", inN, "[c@1]"},
		"no deletion":  {"/k/a /k/a", sel{Prefix: "/k/"}, "has no deletion"},
		"two clusters": {"/a/jobs/n/a /b/jobs/n/a -/a/jobs/n/a . . . . -/b/jobs/n/a", inN, "choose one with --prefix"},

		"a catch-up":               {"jobs/n/a jobs/n/b [ -jobs/n/a -jobs/n/b ]", inN, "[b@1]"},
		"just after a catch-up":    {"jobs/n/a jobs/n/b [ -jobs/n/a ] -jobs/n/b", inN, "[b@1]"},
		"a password in a catch-up": {"[ secrets/n/s=enc secrets/n/s=longer -secrets/n/s ]", inN, "[s@2]"},
		"a Job in a catch-up":      {"jobs/n/a=expired [ -jobs/n/a ]", inN, "[a@1]"},
		"a namespace in a catch-up": {
			"namespaces/n jobs/n/a jobs/n/b [ -jobs/n/a ~namespaces/n -jobs/n/b -namespaces/n ]", inN, "[b@1 n@1]"},
		"an encrypted release in a catch-up": {
			"record/v1=enc clusterroles/c=app [ record/v1=enc -clusterroles/c -record/v1 ]", inN, "[app.v1@2]"},

		"OpenShift": {openShift, inN, "[a@1 n@1 r@1]"},
		"OpenShift beside another cluster": {
			"/b/jobs/n/b " + openShift + " -/b/jobs/n/b", sel{Prefix: "/kubernetes.io/", Namespace: "n"}, "[a@1 n@1 r@1]"},
		"a cloned cluster": {
			"/a/deployments/n/web /b/replicasets/n/rs<web -/a/deployments/n/web -/b/replicasets/n/rs", inN, "[web@1]"},
	} {
		for purged := range record.Revision(len(strings.Fields(c.script)) + 1) {
			b := play(t, c.script)
			if purged > 0 {
				b.Snapshot(purged, purged+1)
			}
			if got := comesBack(t, b, c.sel, Span{}); !strings.Contains(got, c.want) {
				t.Errorf("%s, with a snapshot at %d: %s, want %s", name, purged, got, c.want)
			}
		}
	}
}

// A deletion that is only partly retained must not be treated as complete.
func TestDeletionThatBeganTooLongAgo(t *testing.T) {
	b := play(t, "namespaces/n jobs/n/a jobs/n/b ~namespaces/n -jobs/n/a . -jobs/n/b -namespaces/n")
	b.Snapshot(6, 7)
	for slot := range record.Revision(7) {
		b.Remove(objectlog.ChunkKey(slot + 1))
	}
	if got := comesBack(t, b, query.Selection{Namespace: "n"}, Span{}); !strings.Contains(got, "no longer has the moment") {
		t.Error(got)
	}
}

func TestList(t *testing.T) {
	b := play(t, "namespaces/n jobs/n/a deployments/m/web replicasets/m/rs<web pods/m/p<rs events/m/e leases/m/l /k/x/a /k/x/b "+
		"-pods/m/p -events/m/e -leases/m/l ~namespaces/n -deployments/m/web -/k/x/a -jobs/n/a -/k/x/b -replicasets/m/rs -namespaces/n")
	l, err := List(t.Context(), replay.Source{Store: b.Store}, replay.Target{})
	var got []string
	for _, d := range l.Deletions {
		got = append(got, fmt.Sprint(d.Selection, ": ", d.Keys, " ", comesBack(t, b, d.Selection, d.Span)))
	}
	want := []string{
		`"/k/x/b": 1 [b@1]`, `"/k/x/a": 1 [a@1]`, `"deployments/web" in namespace "m": 2 [rs@1 web@1]`, `namespace "n": 2 [a@1 n@1]`,
	}
	if err != nil || !slices.Equal(got, want) || l.Routine != 3 {
		t.Errorf("%q, %d routine, %v", got, l.Routine, err)
	}
}

func TestListMarksUndone(t *testing.T) {
	const kept = "record/v1=deployed record/v1=uninstalling record/v1=uninstalled"
	for script, want := range map[string][2]bool{
		"jobs/n/a jobs/n/b -jobs/n/a -jobs/n/b jobs/n/a jobs/n/b": {true, false},
		"jobs/n/a jobs/n/b -jobs/n/a -jobs/n/b jobs/n/a":          {false, true},
		"jobs/n/a -jobs/n/a jobs/n/a=app":                         {},
		"jobs/n/a ~jobs/n/a jobs/n/a":                             {true, false},
		"secrets/n/s=enc -secrets/n/s secrets/n/s=enc":            {true, false},
		"secrets/n/s=enc -secrets/n/s secrets/n/s=longer":         {},
		kept:                         {},
		kept + " record/v1=deployed": {true, false},
	} {
		l, err := List(t.Context(), replay.Source{Store: play(t, script).Store}, replay.Target{})
		if err != nil || len(l.Deletions) != 1 || [2]bool{l.Deletions[0].Undone, l.Deletions[0].PartlyUndone} != want {
			t.Errorf("%s: %+v, %v", script, l.Deletions, err)
		}
	}
}

func TestRestOfTheCommand(t *testing.T) {
	b := play(t, "clusterroles/early clusterroles/c jobs/n/a roles/m/r /k/x clusterroles/late "+
		"-clusterroles/early . . -clusterroles/c -jobs/n/a -/k/x -roles/m/r . . -clusterroles/late")
	s, err := ReadDeletion(t.Context(), replay.Source{Store: b.Store}, query.Selection{Namespace: "n"}, Span{}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var got []string
	for _, d := range append(s.Related, *s.Deletion, s.Whole) {
		got = append(got, comesBack(t, b, d.Selection, d.Span))
	}
	if want := []string{"[r@1]", "[c@1]", "[a@1]", "[a@1 c@1 r@1]"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestUnknownTimesAreReported(t *testing.T) {
	for script, want := range map[string]bool{
		"jobs/n/a jobs/n/b -jobs/n/a -jobs/n/b":           false,
		"jobs/n/a jobs/n/b [ -jobs/n/a -jobs/n/b ]":       true,
		"jobs/n/a jobs/n/b [ -jobs/n/a ] -jobs/n/b":       true,
		"jobs/n/a jobs/n/b [ -jobs/n/a ] . . . -jobs/n/b": false,
		"/k/a /k/b [ -/k/a -/k/b ]":                       false,
	} {
		src := replay.Source{Store: play(t, script).Store}
		s, err := ReadDeletion(t.Context(), src, query.Selection{Prefix: "/"}, Span{}, "")
		testutil.Must(t, err)
		testutil.Equal(t, script, strings.Contains(fmt.Sprint(s.Warnings), "catch-up"), want)
		testutil.Must(t, s.Close())
	}
}

// /api is an aggregated API server. /b is a cluster that deletes its own namespace at the same time.
func TestRestOfTheNamespace(t *testing.T) {
	b := play(t, "/a/namespaces/n /a/jobs/n/a /api/x.io/xs/n/x /api/x.io/xs/n/old /b/namespaces/n /b/jobs/n/b "+
		"-/api/x.io/xs/n/old ~/a/namespaces/n ~/b/namespaces/n -/b/jobs/n/b -/api/x.io/xs/n/x -/a/jobs/n/a -/a/namespaces/n")
	for _, prefix := range []string{"", "/a/"} {
		sel, span := query.Selection{Prefix: prefix, Namespace: "n"}, Span{9, 9}
		testutil.Equal(t, "the deletion", comesBack(t, b, sel, span), "[a@1 n@1]")
		s, err := ReadDeletion(t.Context(), replay.Source{Store: b.Store}, sel, span, "")
		testutil.Must(t, err)
		rest := ""
		for _, d := range s.Elsewhere {
			rest += comesBack(t, b, d.Selection, d.Span)
		}
		testutil.Equal(t, "the rest", rest, "[x@1]")
		testutil.Must(t, s.Close())
	}
}

// Each word is a revision within the same second, and each letter a removal in it: "o" of an object, and "k" of another key.
func TestBursts(t *testing.T) {
	for script, want := range map[string]string{
		"o o o":     "[1-3]",
		"k k k":     "[3 2 1]",
		"kk k k":    "[3 2 1]",
		"kk kk":     "[2 1]",
		"o k o":     "[1-3 2]",
		"ok ko":     "[2 1]",
		"o oo oo o": "[1-4 2-3]",
		"oo o":      "[2 1]",
	} {
		var removals []*removal
		for i, word := range strings.Fields(script) {
			for _, letter := range word {
				r := &removal{began: replay.Point{Revision: record.Revision(i + 1), Time: time.Unix(1, 0)}, bulk: len(word) > 1}
				if letter == 'o' {
					r.kube.Name = "object"
				}
				removals = append(removals, r)
			}
		}
		var spans []Span
		for _, b := range bursts(removals) {
			spans = append(spans, b.span())
		}
		testutil.Equal(t, script, fmt.Sprint(spans), want)
	}
}

func FuzzRevisions(f *testing.F) {
	f.Add(revisionsOf([]record.Revision{9, 3, 4, 5}).String())
	f.Fuzz(func(t *testing.T, text string) {
		set, err := ParseRevisions(text)
		if err != nil {
			return
		}
		again, err := ParseRevisions(set.String())
		if err != nil || !slices.Equal(set, again) || !set.contains(set[len(set)-1].Last) || set.contains(set[0].First-1) {
			t.Errorf("%v, then %v: %v", set, again, err)
		}
	})
}
