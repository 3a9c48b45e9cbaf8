package follow

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/history/replay"
	"github.com/netsy-io/netsy/pkg/kv/auth"
	"github.com/netsy-io/netsy/pkg/record"
)

type events = []*mvccpb.Event

func put(key string, create, mod, version, lease int64) *mvccpb.Event {
	return &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte(key), CreateRevision: create, ModRevision: mod, Version: version, Lease: lease}}
}

func del(key string, mod int64) *mvccpb.Event {
	return &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte(key), ModRevision: mod}}
}

func withValue(e *mvccpb.Event, size int) *mvccpb.Event {
	e.Kv.Value = make([]byte, size)
	return e
}

// twoKeys returns the state after "a" was created at revision 1, and "b" at revision 2.
func twoKeys() *state {
	s := newState()
	s.begin(1, time.Time{}).put([]byte("a"), nil, 0)
	s.begin(1, time.Time{}).put([]byte("b"), nil, 0)
	return s
}

func TestLeasesFollowTheirKeys(t *testing.T) {
	s, checker := newState(), replay.NewChecker(0)
	expect := func(records []record.Record, want string) {
		t.Helper()
		var got []string
		for _, r := range records {
			if err := checker.Add(&r); err != nil {
				t.Error(err)
			}
			name := string(r.Key)
			if id, ttl, isLease := record.ParseLease(&r); isLease {
				name = fmt.Sprintf("%d:%ds", id, ttl)
			}
			got = append(got, map[bool]string{false: "+", true: "-"}[r.Deleted]+name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	for _, step := range []struct {
		events events
		want   string
	}{
		{events{put("a", 1, 1, 1, 7), put("b", 1, 1, 1, 7)}, "+7:60s +a +b"},
		{events{del("a", 2)}, "-a"},
		{events{del("b", 3), put("c", 3, 3, 1, 7)}, "-b +c"},
		{events{put("c", 3, 4, 2, 8)}, "+8:2s +c -7:0s"},
		{events{put("a", 5, 5, 1, 7)}, "+7:60s +a"},
	} {
		records, err := s.advance(&spoolEntry{Events: step.events, TTLs: map[int64]int64{7: 60}})
		if err != nil {
			t.Fatal(err)
		}
		expect(records, step.want)
	}
	expect(s.handoverRecords(map[int64]int64{7: 60, 8: 30, 9: 90}, nil, time.Time{}), "+_netsy/epoch +8:30s +9:90s")
}

func TestRefusedRevisions(t *testing.T) {
	const large = 7 << 20
	for name, c := range map[string]struct {
		events events
		isGap  bool
	}{
		"twice":           {events{del("a", 3), put("a", 3, 3, 1, 0)}, true},
		"reserved":        {events{put("_netsy/x", 3, 3, 1, 0)}, true},
		"a large value":   {events{withValue(put("c", 3, 3, 1, 0), 2*large)}, true},
		"large together":  {events{withValue(put("c", 3, 3, 1, 0), large), withValue(put("d", 3, 3, 1, 0), large), withValue(put("e", 3, 3, 1, 0), large)}, true},
		"unknown deleted": {events{del("a", 3), del("c", 3)}, false},
		"unknown updated": {events{put("c", 1, 3, 2, 0)}, false},
		"created again":   {events{put("a", 3, 3, 1, 0)}, false},
		"version skipped": {events{put("a", 1, 3, 3, 0)}, false},
	} {
		s := twoKeys()
		_, err := s.advance(&spoolEntry{Events: c.events})
		if errors.As(err, new(*gapError)) != c.isGap {
			t.Errorf("%s: got the error %v, want a gap: %t", name, err, c.isGap)
		}
		if errors.Is(err, ErrDiverged) == c.isGap {
			t.Errorf("%s: got the error %v, want ErrDiverged: %t", name, err, !c.isGap)
		}
		testutil.Equal(t, name+": the revision afterwards", s.revision, 2)
		testutil.Equal(t, name+": the number of keys afterwards", len(s.keys), 2)
	}
}

func TestLastRevisionRepeats(t *testing.T) {
	if err := twoKeys().checkRepeats(events{put("b", 2, 2, 1, 0), del("_netsy/epoch/2", 2)}); err != nil {
		t.Error(err)
	}
	for _, e := range (events{del("b", 2), del("c", 2), put("a", 1, 2, 2, 0), put("b", 1, 2, 2, 0), withValue(put("b", 2, 2, 1, 0), 1)}) {
		if err := twoKeys().checkRepeats(events{e}); !errors.Is(err, ErrDiverged) {
			t.Errorf("repeating %v: got the error %v, want ErrDiverged", e, err)
		}
	}
}

// Of all small states of "a", exactly those fit that some writes after revision 2 lead to.
func TestDescends(t *testing.T) {
	s := twoKeys()
	reachable := []record.KeyState{s.keys["a"].KeyState}
	for revision := record.Revision(3); revision <= 4; revision++ {
		for _, was := range append(slices.Clone(reachable), record.KeyState{}) {
			reachable = append(reachable, afterPut(was, revision))
		}
	}
	for create := int64(1); create <= 4; create++ {
		for mod := create; mod <= 4; mod++ {
			kv := stateOf(put("a", create, mod, 1+min(mod-create, 1), 0).Kv)
			if err := s.checkDescends(kv, []byte("a"), nil); (err == nil) != slices.Contains(reachable, kv) {
				t.Errorf("checkDescends(%+v) returned %v, want success only for %+v", kv, err, reachable)
			}
		}
	}
}

func TestNextRevisionCarriesTheUsers(t *testing.T) {
	s, checker := newState(), replay.NewChecker(0)
	for i, name := range []string{"first", "second"} {
		n := int64(i + 1)
		imported, err := auth.Import(1, true, uint64(n), map[string][]byte{name: nil}, nil)
		testutil.Must(t, err)
		s.newUsers = &userSet{values: map[string][]byte{}}
		for _, r := range imported {
			s.newUsers.values[string(r.Key)] = r.Value
		}
		records, err := s.advance(&spoolEntry{Events: events{put("a", 1, n, n, 0)}})
		testutil.Must(t, err)
		for _, r := range records {
			testutil.Must(t, checker.Add(&r))
		}
		testutil.Equal(t, "the list of users", strings.Join(s.users.Users(), " "), name)
		testutil.Equal(t, "their version", authVersionOf(s.users), authVersion{true, uint64(n)})
	}
}
