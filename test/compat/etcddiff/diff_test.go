package etcddiff

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"pgregory.net/rapid"

	"github.com/netsy-io/netsy/test/internal/tools"
)

// cases is how many random cases a run has unless -rapid.checks says otherwise.
const cases = "150"

// netsyBinary is the server under test, once TestMain has built it; with target etcd it is empty.
var netsyBinary string

func TestMain(m *testing.M) { os.Exit(testMain(m)) }

func testMain(m *testing.M) int {
	if err := flag.Set("rapid.checks", cases); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	flag.Parse()
	if os.Getenv("NETSY_TEST_TARGET") != "etcd" {
		var err error
		if netsyBinary, err = tools.Find("devserver"); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	return m.Run()
}

// startSubject starts the server that is compared with etcd.
func startSubject(ctx context.Context, t testing.TB, flags ...string) (*server, error) {
	if netsyBinary == "" {
		return startEtcd(ctx, t, "etcd")
	}
	if os.Getenv("NETSY_TEST_TARGET") == "netsy-replica" {
		flags = append(flags, "--nodes", "3", "--replica")
	}
	return startNetsy(ctx, netsyBinary, t.TempDir(), flags...)
}

// subjectFor starts a server that ends with the test.
func subjectFor(t *testing.T) *server {
	t.Helper()
	s, err := startSubject(t.Context(), t)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// pairs keeps a session, and makes a new one when its servers' states differ.
type pairs struct {
	t     testing.TB
	opts  []grpc.DialOption // for a subject that is a broken etcd
	flags []string          // passed to Netsy
	etcd  string            // the reference program, if it is not etcd 3.6
	made  *session
}

func (p *pairs) get(ctx context.Context) (*session, error) {
	if p.made != nil {
		return p.made, nil
	}
	etcd, err := startEtcd(ctx, p.t, cmp.Or(p.etcd, "etcd"))
	if err != nil {
		return nil, err
	}
	var subject *server
	if p.opts != nil {
		subject, err = startEtcd(ctx, p.t, "etcd", p.opts...)
	} else {
		subject, err = startSubject(ctx, p.t, p.flags...)
	}
	if err != nil {
		return nil, errors.Join(err, etcd.close())
	}
	p.made, err = newSession(ctx, etcd, subject)
	if err != nil {
		return nil, errors.Join(err, etcd.close(), subject.close())
	}
	p.made.etcd.noLeases, p.made.subject.noLeases = p.etcd != "", p.etcd != ""
	return p.made, nil
}

func (p *pairs) discard() {
	if p.made == nil {
		return
	}
	if err := p.made.close(); err != nil {
		p.t.Error(err)
	}
	p.made = nil
}

// run runs one case. After a difference, it reuses the servers if their states still match, because shrinking takes
// many runs.
func (p *pairs) run(ctx context.Context, steps []request) error {
	s, err := p.get(ctx)
	if err != nil {
		return err
	}
	if err := s.run(ctx, steps); err != nil {
		if s.reset(ctx) != nil {
			p.discard()
		}
		return err
	}
	return nil
}

// TestSame compares the servers on random cases. On failure it prints the shortest case found, and the seed.
func TestSame(t *testing.T) {
	t.Parallel()
	p := &pairs{t: t}
	defer p.discard()
	rapid.Check(t, func(rt *rapid.T) {
		steps := genSteps.Draw(rt, "steps")
		if err := p.run(t.Context(), steps); err != nil {
			rt.Logf("%s\n%v", describe(steps), err)
			rt.Fatal("the servers differ") // a constant message, because rapid distinguishes failures by their text
		}
	})
}

func describe(steps []request) string {
	var b strings.Builder
	fmt.Fprintf(&b, "the case, in which revision %d is where it starts, and leases are slots:\n", revOffset)
	for _, s := range steps {
		fmt.Fprintf(&b, "  %T{%v}\n", s, s)
	}
	return b.String()
}
