package ctl

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/base/testutil"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/internal/bucket/buckettest"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/open"
	"github.com/netsy-io/netsy/pkg/record"
)

// caughtUpLab has no nodes. Revision 2 writes /live, and revision 3, from a catch-up, writes /late.
func caughtUpLab(t *testing.T) (*pastLab, []record.Record) {
	b, dir := buckettest.New(t), t.TempDir()
	b.Seal(1)
	b.Write("/live")
	b.Add(record.Record{Key: []byte("/late"), Value: []byte("v"), LeaderID: bucket.CatchUpID})
	b.Flush()
	st := orPanic(open.Open(t.Context(), open.Config{Provider: open.ProviderFile, Bucket: dir}))
	testutil.Must(t, objectstore.ListAll(t.Context(), b.Store, "", "", func(o objectstore.Info) error {
		_, err := st.Put(t.Context(), o.Key, b.Get(o.Key), objectstore.Always())
		return err
	}))
	return &pastLab{t: t, flags: []string{"--bucket", dir}}, b.Recs
}

func TestTimesOfACatchUpAreMarked(t *testing.T) {
	l, records := caughtUpLab(t)
	for _, args := range [][]string{{"history", "/late"}, {"diff", "--since", "2"}, {"get", "/late"}} {
		out := l.run(args[0], args[1:]...)
		if !regexp.MustCompile(`(3 +|in: +revision 3 \()before a catch-up at`).MatchString(out) {
			t.Errorf("%s doesn't mark the time:\n%s", args[0], out)
		}
	}
	for at, want := range map[string]bool{
		"2": false,
		records[1].CreatedAt.Format(time.RFC3339): true,
		records[2].CreatedAt.Format(time.RFC3339): false,
	} {
		_, warnings, err := l.try("get", "/live", "--at", at)
		testutil.Must(t, err)
		testutil.Equal(t, "a warning at "+at, strings.Contains(warnings, "catch-up"), want)
	}
}

func TestMissingObjectNamesItsNamespace(t *testing.T) {
	l, _ := caughtUpLab(t)
	l.fails(`namespace "default"`, "undo", "deploy/web")
	l.fails("netsyctl history --namespace shop deploy/web --bucket", "get", "deploy/web", "-n", "shop")
	out := l.run("history", "deploy/web")
	l.says(out, `namespace "default"`)
	l.flags = nil
	l.says(l.run(regexp.MustCompile(`netsyctl (.*)`).FindStringSubmatch(out)[1]), "2 created")
}
