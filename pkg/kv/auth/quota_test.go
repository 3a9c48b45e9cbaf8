package auth

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"pgregory.net/rapid"
)

func TestQuota(t *testing.T) {
	s := New()
	for _, r := range []*request{userAdd("joe"), userAdd("root"), roleAdd("root"), roleAdd("a"), roleAdd("b"), grant("joe", "a"), grant("joe", "b"), grant("root", "root"), grant("root", "a")} {
		if _, err := do(t, s, r); err != nil {
			t.Fatal(err)
		}
	}
	set := func(role string, q Quota) (changes int, err error) {
		recs, err := s.SetQuota(role, q)
		for i := range recs {
			if err := s.Apply(&recs[i]); err != nil {
				t.Fatal(err)
			}
		}
		return len(recs), err
	}
	if _, err := set("c", Quota{Bytes: 1}); !errors.Is(err, rpctypes.ErrGRPCRoleNotFound) {
		t.Errorf("a role that isn't there: %v", err)
	}
	for role, q := range map[string]Quota{"root": {Bytes: 1}, "a": {Writes: -1}, "b": {Bytes: -1}} {
		if _, err := set(role, q); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s, %+v: %v", role, q, err)
		}
	}
	for _, c := range []struct {
		role    string
		quota   Quota
		changes int
		have    []string
	}{
		{"a", Quota{}, 0, nil}, {"b", Quota{Bytes: 10, Writes: 5}, 1, []string{"b"}}, {"b", Quota{Bytes: 10, Writes: 5}, 0, []string{"b"}},
		{"a", Quota{Writes: 1}, 1, []string{"a", "b"}}, {"b", Quota{Writes: 5}, 1, []string{"a", "b"}},
	} {
		if n, err := set(c.role, c.quota); n != c.changes || err != nil || s.Quota(c.role) != c.quota || !slices.Equal(s.Quotas(), c.have) {
			t.Errorf("%s, %+v: %d changes, %v; then %v have one", c.role, c.quota, n, err, s.Quotas())
		}
	}
	s.head.Enabled = true
	access := func(name string) Access { return s.Access(&Caller{Name: name}, now) }
	if got := access("joe").Bounded(); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("joe is bounded by %v", got)
	}
	if got := access("root").Bounded(); got != nil {
		t.Errorf("root is bounded by %v", got)
	}
	if _, err := do(t, s, roleDelete("a")); err != nil || s.Quota("a") != (Quota{}) {
		t.Errorf("%v: the quota is %+v", err, s.Quota("a"))
	}
	if _, err := set("b", Quota{}); err != nil || len(s.Quotas()) != 0 {
		t.Errorf("%v: %v have a quota", err, s.Quotas())
	}
}

// A role's ranges are sorted and disjoint, and cover exactly the keys that its users may write.
func TestWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := rapid.SampledFrom([]string{"", "a", "a\x00", "b", "bb", "c"})
		s := New()
		for _, r := range []*request{userAdd("joe"), roleAdd("r"), grant("joe", "r")} {
			if _, err := do(t, s, r); err != nil {
				t.Fatal(err)
			}
		}
		for range rapid.IntRange(0, 4).Draw(t, "permissions") {
			_, _ = do(t, s, permit("r", key.Draw(t, "key"), rapid.SampledFrom([]string{"", "\x00", "b", "c", "d"}).Draw(t, "end"),
				rapid.SampledFrom([]authpb.Permission_Type{authpb.Permission_READ, authpb.Permission_WRITE, authpb.Permission_READWRITE}).Draw(t, "how"))) // some are refused
		}
		s.head.Enabled = true
		joe, ranges := s.Access(&Caller{Name: "joe"}, now), s.Written("r")
		for i := 1; i < len(ranges); i++ {
			if ranges[i-1].End == "" || ranges[i-1].End > ranges[i].Key {
				t.Fatalf("%q", ranges)
			}
		}
		for _, k := range []string{"a", "a\x00", "aa", "b", "b\x00", "bb", "bc", "c", "cc", "d", "z"} {
			in := slices.ContainsFunc(ranges, func(r Range) bool { return r.Contains([]byte(k)) })
			if may := joe.Write([]byte(k), nil) == nil; in != may {
				t.Fatalf("%q is in %q: %t; joe may write it: %t", k, ranges, in, may)
			}
		}
	})
	if got := New().Written("nobody"); got != nil {
		t.Error(got)
	}
}

// A state that is rebuilt from the records has the same quotas.
func TestQuotaIsStored(t *testing.T) {
	s, copied := New(), New()
	recs, err := do(t, s, roleAdd("a"))
	if err != nil {
		t.Fatal(err)
	}
	more, err := s.SetQuota("a", Quota{Bytes: 1 << 40, Writes: 7})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range append(recs, more...) {
		if err := copied.Apply(&r); err != nil {
			t.Fatal(err)
		}
	}
	if got := copied.Clone().quotas; !reflect.DeepEqual(got, map[string]Quota{"a": {Bytes: 1 << 40, Writes: 7}}) {
		t.Error(fmt.Sprint(got))
	}
	more[0].Value = []byte("{")
	if err := copied.Apply(&more[0]); err == nil {
		t.Error("a value that can't be read is taken")
	}
}
