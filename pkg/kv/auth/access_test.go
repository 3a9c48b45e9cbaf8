package auth

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

var now = time.Unix(1_800_000_000, 0)

// with returns the access of a user who has one role for each list of permissions.
func with(roles ...[]*authpb.Permission) Access {
	s, u := New(), &authpb.User{Name: []byte("u")}
	for i, p := range roles {
		name := fmt.Sprint("r", i)
		s.roles[name] = &authpb.Role{Name: []byte(name), KeyPermission: p}
		u.Roles = append(u.Roles, name)
	}
	s.head.Enabled, s.users["u"] = true, u
	return s.Access(&Caller{Name: "u"}, now)
}

// TestCovers checks all requests against all pairs of permissions on a set of ranges. A request is covered if every key
// at which a gap could start is covered: its first key, and the end of each permission within it.
func TestCovers(t *testing.T) {
	names := [][]byte{{0}, []byte("a"), []byte("a\x00"), []byte("aa"), []byte("b"), []byte("b\x00"), {0xff}}
	ends := append([][]byte{nil}, names...)
	var all []*authpb.Permission
	for _, key := range names {
		for _, end := range ends {
			if validRange(key, end) {
				all = append(all, &authpb.Permission{Key: key, RangeEnd: end})
			}
		}
	}
	holds := func(p *authpb.Permission, key []byte) bool {
		if len(p.RangeEnd) == 0 {
			return bytes.Equal(p.Key, key)
		}
		return bytes.Compare(p.Key, key) <= 0 && (isOpen(p.RangeEnd) || bytes.Compare(key, p.RangeEnd) < 0)
	}
	n := 0
	for _, p := range all {
		for _, q := range all {
			first := [][]byte{nil}
			for _, x := range []*authpb.Permission{p, q} {
				if len(x.RangeEnd) == 0 {
					first = append(first, append(slices.Clone(x.Key), 0))
				} else if !isOpen(x.RangeEnd) {
					first = append(first, x.RangeEnd)
				}
			}
			together, apart := with([]*authpb.Permission{p, q}), with([]*authpb.Permission{q}, []*authpb.Permission{p})
			for _, key := range names {
				for _, end := range ends {
					first[0] = key
					want := !slices.ContainsFunc(first, func(k []byte) bool {
						asked := bytes.Equal(k, key) || len(end) > 0 && bytes.Compare(key, k) < 0 && (isOpen(end) || bytes.Compare(k, end) < 0)
						return asked && !holds(p, k) && !holds(q, k)
					})
					for _, a := range []Access{together, apart} {
						if got := a.Read(key, end) == nil; got != want {
							t.Fatalf("with %v and %v, %q to %q: %t, want %t", p, q, key, end, got, want)
						}
						n++
					}
				}
			}
		}
	}
	t.Logf("%d requests", n)
}

// Read permission doesn't imply write permission, or vice versa.
func TestPermissionTypes(t *testing.T) {
	for how, want := range map[authpb.Permission_Type][2]bool{authpb.Permission_READ: {true, false}, authpb.Permission_WRITE: {false, true}, authpb.Permission_READWRITE: {true, true}, 7: {}} {
		a := with([]*authpb.Permission{{PermType: how, Key: []byte("k")}})
		if got := [2]bool{a.Read([]byte("k"), nil) == nil, a.Write([]byte("k"), nil) == nil}; got != want {
			t.Errorf("%v: read and write are %v, want %v", how, got, want)
		}
	}
}

// TestWhoMay checks every kind of caller, with Auth on and off.
func TestWhoMay(t *testing.T) {
	on := New()
	on.head = head{Enabled: true, Revision: 9}
	on.users["root"] = &authpb.User{Name: []byte("root"), Password: []byte("x"), Roles: []string{"root"}}
	on.users["joe"] = &authpb.User{Name: []byte("joe"), Password: []byte("y")}
	off := on.Clone()
	off.head.Enabled = false

	denied, empty, invalid := rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCInvalidAuthToken
	type answers struct{ some, root, read error }
	same := func(err error) answers { return answers{err, err, err} }
	joe := answers{nil, denied, denied}
	keys := answers{nil, ErrForRoot, nil}
	tokenOf := func(name string) string { return login(t, on, name, now, TokenTTL) }
	for _, c := range []struct {
		who     string
		caller  *Caller
		off, on answers
	}{
		{"Netsy itself", Trusted, answers{}, answers{}},
		{"admin", &Caller{Right: Everything}, answers{}, answers{}},
		{"admin with joe's token", &Caller{Right: Everything, Token: tokenOf("joe")}, answers{}, joe},
		{"admin with a bad token", &Caller{Right: Everything, Token: "x"}, answers{}, same(invalid)},
		{"admin like etcd", &Caller{Right: UntilEnabled}, answers{}, same(empty)},
		{"admin like etcd with root's token", &Caller{Right: UntilEnabled, Token: tokenOf("root")}, answers{}, answers{}},
		{"client without a user", &Caller{Right: Keys, Name: "eve"}, keys, same(denied)},
		{"client joe", &Caller{Right: Keys, Name: "joe"}, keys, joe},
		{"client root", &Caller{Right: Keys, Name: "root"}, keys, answers{}},
		{"client without a user, in profile kubernetes", &Caller{Right: KeysAndUpkeep, Name: "eve"}, answers{}, same(denied)},
		{"client joe, in profile kubernetes", &Caller{Right: KeysAndUpkeep, Name: "joe"}, answers{}, joe},
		{"client with joe's token", &Caller{Right: Keys, Token: tokenOf("joe")}, keys, joe},
		{"client with root's token", &Caller{Right: Keys, Token: tokenOf("root")}, keys, answers{}},
		{"nobody", &Caller{}, same(ErrOff), same(empty)},
		{"a stranger by name", &Caller{Name: "eve"}, same(ErrOff), same(denied)},
		{"joe by name", &Caller{Name: "joe"}, same(ErrOff), joe},
		{"root by name", &Caller{Name: "root"}, same(ErrOff), answers{}},
		{"joe by name with root's token", &Caller{Name: "joe", Token: tokenOf("root")}, same(ErrOff), answers{}},
		{"root by name with a bad token", &Caller{Name: "root", Token: "x"}, same(ErrOff), same(invalid)},
		{"a right of a later version", &Caller{Right: firstUnknown}, same(ErrOff), same(empty)},
		{"a negative right", &Caller{Right: -1}, same(ErrOff), same(empty)},
	} {
		for _, x := range []struct {
			state *State
			want  answers
		}{{off, c.off}, {on, c.on}} {
			a := x.state.Access(c.caller, now)
			if got := (answers{a.Some(), a.Root(), a.Read([]byte("k"), nil)}); got != x.want {
				t.Errorf("%s, enabled %t: %v, want %v", c.who, x.state.Enabled(), got, x.want)
			}
			if w := a.Write([]byte("k"), []byte{0}); w != x.want.read {
				t.Errorf("%s, enabled %t: writing is %v", c.who, x.state.Enabled(), w)
			}
			if a.All() != (x.want.read == nil) {
				t.Errorf("%s, enabled %t: all keys: %t", c.who, x.state.Enabled(), a.All())
			}
		}
	}
}

// Every part of a request needs permission, even in a branch that would not run. The user may read r and rw, and write
// w and rw. Lease 1 has the key rw, and lease 2 also has x.
func TestRequests(t *testing.T) {
	a := with([]*authpb.Permission{
		{PermType: authpb.Permission_READ, Key: []byte("r")}, {PermType: authpb.Permission_WRITE, Key: []byte("w")}, {PermType: authpb.Permission_READWRITE, Key: []byte("rw")},
	})
	held := &leases{keys: map[int64][]string{1: {"rw"}, 2: {"rw", "x"}, 3: {"w"}}}
	get := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key)}}}
	}
	put := func(key string, lease int64, prev bool) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Lease: lease, PrevKv: prev}}}
	}
	del := func(key string, prev bool) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key), PrevKv: prev}}}
	}
	for _, c := range []struct {
		name string
		op   *pb.RequestOp
		ok   bool
	}{
		{"get r", get("r"), true}, {"get rw", get("rw"), true}, {"get w", get("w"), false}, {"get x", get("x"), false},
		{"put r", put("r", 0, false), false}, {"put w", put("w", 0, false), true}, {"put w and see what it was", put("w", 0, true), false},
		{"put rw and see what it was", put("rw", 0, true), true}, {"put w with lease 1", put("w", 1, false), true},
		{"put w with lease 2", put("w", 2, false), false}, {"put w with a lease that isn't there", put("w", 9, false), true},
		{"delete w", del("w", false), true}, {"delete w and see what it was", del("w", true), false}, {"delete r", del("r", false), false},
		{"an operation of another version", &pb.RequestOp{}, false},
	} {
		inner := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{c.op}}}}
		for where, txn := range map[string]*pb.TxnRequest{
			"success": {Success: []*pb.RequestOp{get("r"), c.op}}, "failure": {Failure: []*pb.RequestOp{c.op}},
			"nested": {Failure: []*pb.RequestOp{inner}},
		} {
			if err := a.Txn(txn, held); (err == nil) != c.ok {
				t.Errorf("%s in %s: %v", c.name, where, err)
			}
		}
	}
	for key, ok := range map[string]bool{"r": true, "w": false, "x": false} {
		if err := a.Txn(&pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte(key)}}}, held); (err == nil) != ok {
			t.Errorf("compare %s: %v", key, err)
		}
	}
	for lease, want := range map[int64][2]bool{1: {true, true}, 2: {false, false}, 3: {true, false}, 9: {true, true}} {
		if got := [2]bool{a.Lease(lease, held) == nil, a.LeaseKeys(lease, held) == nil}; got != want {
			t.Errorf("lease %d: may be ended and looked into: %v, want %v", lease, got, want)
		}
	}
	nobody := a.state.Access(&Caller{}, now)
	for what, err := range map[string]error{
		"an empty transaction": nobody.Txn(&pb.TxnRequest{}, held), "a lease that isn't there": nobody.Lease(9, held), "a put": nobody.Put(&pb.PutRequest{}, held),
	} {
		if !errors.Is(err, rpctypes.ErrGRPCUserEmpty) {
			t.Errorf("%s by nobody: %v", what, err)
		}
	}
}

// leases is a fake Leases with sorted keys, which counts the iterations over them.
type leases struct {
	keys  map[int64][]string
	walks int
}

func (l *leases) Held(id int64) iter.Seq[string] {
	l.walks++
	return slices.Values(l.keys[id])
}

func (l *leases) Bounds(id int64) (first, last string) {
	if keys := l.keys[id]; len(keys) > 0 {
		return keys[0], keys[len(keys)-1]
	}
	return "", ""
}

// TestLeaseWithinAPrefix: a lease's keys are checked one by one only if they reach beyond one permitted range.
func TestLeaseWithinAPrefix(t *testing.T) {
	a := with([]*authpb.Permission{
		{PermType: authpb.Permission_WRITE, Key: []byte("a"), RangeEnd: []byte("b")}, {PermType: authpb.Permission_WRITE, Key: []byte("c"), RangeEnd: []byte("d")},
	})
	for _, c := range []struct {
		keys  []string
		ok    bool
		walks int
	}{
		{[]string{"a", "a1", "az"}, true, 0},
		{[]string{"a", "c"}, true, 1},
		{[]string{"a", "b"}, false, 1},
		{[]string{"a", "b", "c"}, false, 1},
		{[]string{"b", "c"}, false, 1},
	} {
		l := &leases{keys: map[int64][]string{1: c.keys}}
		if err := a.Lease(1, l); (err == nil) != c.ok || l.walks != c.walks {
			t.Errorf("%q: %v after %d walks", c.keys, err, l.walks)
		}
	}
}
