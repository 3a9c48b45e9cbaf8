package etcdapi_test

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/netsy-io/netsy/pkg/node/etcdapi"
)

const compatibilityPage = "../../../docs/reference/compatibility.md"

// answers maps the terms in the table to the expected status codes.
var answers = map[string]codes.Code{"served": codes.OK, "Unimplemented": codes.Unimplemented}

// promises reads the table of RPCs: by profile, then by name. "Auth.*" stands for the RPCs of a service that have no row.
func promises(t *testing.T) map[etcdapi.Profile]map[string]codes.Code {
	t.Helper()
	out := map[etcdapi.Profile]map[string]codes.Code{etcdapi.ProfileKubernetes: {}, etcdapi.ProfileEtcd: {}}
	for _, cells := range tableOf(t, compatibilityPage, "rpcs", 4) {
		name := cells[0]
		for i, p := range []etcdapi.Profile{etcdapi.ProfileKubernetes, etcdapi.ProfileEtcd} {
			code, known := answers[cells[1+i]]
			if _, twice := out[p][name]; !known || twice {
				t.Fatalf("%s: row %q: unknown word or second row", compatibilityPage, name)
			}
			out[p][name] = code
		}
	}
	return out
}

// tableOf returns the cells of the named table in a page, without its header row.
func tableOf(t *testing.T, page, name string, columns int) (rows [][]string) {
	t.Helper()
	text, err := os.ReadFile(filepath.FromSlash(page))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(text), "<!-- table:"+name+" -->\n")
	table, _, ended := strings.Cut(rest, "<!-- end -->")
	if !found || !ended {
		t.Fatalf("%s: the table's marks are gone", page)
	}
	for _, row := range strings.Split(strings.TrimSpace(table), "\n")[2:] {
		cells := strings.Split(row, "|")
		if len(cells) != columns+2 {
			t.Fatalf("%s: want %d cells: %s", page, columns, row)
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		rows = append(rows, cells[1:columns+1])
	}
	return rows
}

// rowFor returns the name of the row that an RPC has in a table: its own, or its service's.
func rowFor[T any](rows map[string]T, rpc string) string {
	if _, ok := rows[rpc]; ok {
		return rpc
	}
	return rpc[:strings.IndexByte(rpc, '.')] + ".*"
}

// TestEveryRPCAnswersAsDocumented calls each RPC that etcd has, in each profile.
func TestEveryRPCAnswersAsDocumented(t *testing.T) {
	rpcs := etcdRPCs(t)
	for profile, promised := range promises(t) {
		t.Run(string(profile), func(t *testing.T) {
			rows := maps.Clone(promised)
			conn := start(t, profile).dial(t, "admin")
			if profile == etcdapi.ProfileEtcd {
				grantLease(t, conn)
				makeRoot(t, conn)
			}
			for _, r := range rpcs {
				row := rowFor(promised, r.name)
				want, ok := promised[row]
				if !ok {
					t.Errorf("%s: the table has no row", r.name)
					continue
				}
				delete(rows, row)
				if err := r.call(t.Context(), conn); status.Code(err) != want {
					t.Errorf("%s: got %v (%v), the table says %v", r.name, status.Code(err), err, want)
				}
			}
			for row := range rows {
				t.Errorf("%s: etcd has no such RPC", row)
			}
		})
	}
}
