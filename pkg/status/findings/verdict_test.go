package findings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/peer"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

type node = clusterview.Asked

// three returns an observation of a healthy three-node cluster with Primary n0, after applying change to the given
// nodes.
func three(change func(*node), changed ...int) *Observation {
	nodes := []node{replica(0), replica(1), replica(2)}
	nodes[0].Answer.PrimaryState = peerpb.PrimaryState_PRIMARY_STATE_ACTIVE
	for i := range nodes {
		nodes[i].Answer.Readiness.Code = "ok"
		if slices.Contains(changed, i) {
			change(&nodes[i])
		}
	}
	s := observe(registry.Cluster{Epoch: 1, Primary: ref(0, "1")}, nodes...)
	s.View.Elector = &clusterview.Leader{LeaderID: "e"}
	return s
}

func all(change func(*node)) *Observation { return three(change, 0, 1, 2) }

func fails(err error) func(*node) { return func(n *node) { n.Answer, n.Err = nil, err } }

func (s *Observation) with(change func(*Observation)) *Observation {
	change(s)
	return s
}

// verdictCase pairs an observation with the expected verdict, followed by the level, resource and nodes of the first
// finding.
type verdictCase struct {
	seen *Observation
	want string
}

func checkVerdicts(t *testing.T, cases map[string]verdictCase) {
	t.Helper()
	for name, c := range cases {
		r := c.seen.Report()
		got := string(r.Verdict)
		if f := r.Findings; len(f) > 0 {
			got += fmt.Sprintf(": %s %s %v", f[0].Level, f[0].Resource, f[0].Nodes)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q\n%v", name, got, c.want, r)
		}
	}
}

func TestVerdictNeedsFreshEvidence(t *testing.T) {
	unwritable := func(err error, mode registry.Mode) *Observation {
		return three(nil).with(func(s *Observation) { s.Asked, s.Unwritable, s.View.Durability.Mode = time.Time{}, err, mode })
	}
	diskFull := func(n *node) { n.Answer.Readiness.WarningCode, n.Answer.Readiness.Warning = "disk", "any words" }
	checkVerdicts(t, map[string]verdictCase{
		"fresh":             {three(nil), "healthy"},
		"old answers":       {three(nil).with(func(s *Observation) { s.Asked = s.Now.Add(-6 * time.Second) }), "unknown"},
		"old bucket":        {three(nil).with(func(s *Observation) { s.Leadership = s.Now.Add(-time.Minute) }), "unknown"},
		"one not asked":     {three(nil).with(func(s *Observation) { s.View.Nodes[2].State = nil }), "unknown"},
		"one stopped":       {three(fails(syscall.ECONNREFUSED), 1), "degraded: attention network [n1]"},
		"all stopped":       {all(fails(syscall.ECONNREFUSED)), "down: trouble network [n0]"},
		"no route":          {all(fails(context.DeadlineExceeded)), "unknown: trouble network [n0]"},
		"writes wait":       {all(func(n *node) { n.Answer.Readiness.Code = "storage_away" }), "down: trouble bucket [n0]"},
		"disk full":         {three(diskFull, 0), "down: trouble disk [n0]"},
		"bucket full":       {unwritable(objectstore.ErrNoSpace, registry.ModeObjectStorage), "down: trouble bucket []"},
		"full, with voters": {unwritable(objectstore.ErrNoSpace, registry.ModeQuorum), "unknown: trouble bucket []"},
	})
}

func TestWhyNodesRefuseTheObserver(t *testing.T) {
	refuses := fails(peer.WithCause(peer.CutFromBucket, errors.New("any words")))
	checkVerdicts(t, map[string]verdictCase{
		"bucket":    {three(refuses, 1), "degraded: trouble bucket [n1]"},
		"own clock": {all(refuses).with(func(s *Observation) { s.OwnClockAhead = -time.Hour }), "unknown: trouble clock []"},
		"its clock": {three(refuses, 1).with(func(s *Observation) { s.ClockAhead = map[string]time.Duration{"n1": time.Hour} }), "degraded: trouble clock [n1]"},
		"keyring":   {three(nil).with(func(s *Observation) { s.Asked, s.NoKeyring = time.Time{}, true }), "unknown: trouble keyring []"},
	})
}

func TestVerdictCoversClients(t *testing.T) {
	type clients = peerpb.Clients
	reports := func(c *clients) func(*node) { return func(n *node) { n.Answer.Clients = c } }
	advertises := func(url string) func(*node) { return func(n *node) { n.Registered.ListenerURLs = []string{url} } }
	past, soon := time.Now().Add(-time.Hour).Unix(), time.Now().Add(time.Hour).Unix()
	checkVerdicts(t, map[string]verdictCase{
		"all expired":     {all(reports(&clients{CertificateExpiresUnix: past})), "down: trouble certificate [n0 n1 n2]"},
		"one expired":     {three(reports(&clients{CertificateExpiresUnix: past}), 2), "degraded: trouble certificate [n2]"},
		"CA expired":      {all(reports(&clients{CertificateExpiresUnix: soon, CaExpiresUnix: past})), "down: trouble certificate [n0 n1 n2]"},
		"expiring":        {three(reports(&clients{CertificateExpiresUnix: soon}), 1), "degraded: attention certificate [n1]"},
		"a short one":     {three(reports(&clients{ClientExpiresUnix: soon}), 1), "healthy: note clients [n1]"},
		"a client's":      {three(reports(&clients{ClientExpiresUnix: past, DueCertificates: 1}), 1), "degraded: attention clients [n1]"},
		"one refusal":     {three(reports(&clients{RefusedHandshakes: 1}), 1), "healthy: note clients [n1]"},
		"refusals":        {three(reports(&clients{RefusedHandshakes: 4000}), 1), "healthy: note clients [n1]"},
		"crowded":         {three(reports(&clients{ListenerConnections: 95, ListenerLimit: 100}), 1), "degraded: attention clients [n1]"},
		"at the limit":    {three(reports(&clients{ListenerConnections: 100, ListenerLimit: 100}), 1), "degraded: trouble clients [n1]"},
		"few writes fail": {all(reports(&clients{Writes: 1000, FailedWrites: 5})), "healthy"},
		"watches wait":    {three(reports(&clients{WaitingWatches: 2, WatchWaitNanos: 31e9}), 1), "degraded: attention clients [n1]"},
		"writes fail":     {three(reports(&clients{Writes: 10, FailedWrites: 5}), 1), "degraded: attention clients [n1]"},
		"slow writes":     {three(reports(&clients{Writes: 10, WriteMedianNanos: 2e9}), 1), "degraded: attention clients [n1]"},
		"default URL":     {all(advertises("http://127.0.0.1:2379")), "healthy"},
		"socket":          {all(advertises("unix://etcd:0")), "healthy"},
		"load balancer":   {all(advertises("https://etcd:2379")), "healthy: note clients [n0 n1 n2]"},
		"copied URL":      {all(advertises("https://n0:2379")), "degraded: attention clients [n0 n1 n2]"},
		"copied peer URL": {three(func(n *node) { n.Registered.PeerURLs = []string{"https://127.0.0.1:2381"} }, 1, 2), "degraded: attention network [n1 n2]"},
	})
}

func TestFaultsAreNamed(t *testing.T) {
	good := &peerpb.Reading{Current: true, WorstNanos: 1e6}
	slow := &peerpb.Reading{Current: true, Bad: true, LostNanos: 6e9, WorstNanos: 3e9}
	brief := &peerpb.Reading{Current: true, Bad: true, LostNanos: 1e9, WorstNanos: 1e9}
	probes := func(change func(*peerpb.Vitals), changed ...string) *Observation {
		return all(func(n *node) {
			id := n.Registered.NodeID
			v := &peerpb.Vitals{Disk: good, Bucket: good, UptimeNanos: 60e9, Links: map[string]*peerpb.Reading{"n0": good, "n1": good, "n2": good}}
			if delete(v.Links, id); slices.Contains(changed, id) {
				change(v)
			}
			n.Answer.Vitals = v
		})
	}
	unreachable := func(v *peerpb.Vitals) {
		for id := range v.Links {
			v.Links[id] = slow
		}
	}
	for _, ids := range [][]string{{"n0"}, {"n0", "n1", "n2"}} {
		if got := fmt.Sprint(faultFindings(probes(unreachable, ids...))); !strings.Contains(got, "--advertise-peer") {
			t.Errorf("with bad links from %v: %s, want --advertise-peer named", ids, got)
		}
	}
	checkVerdicts(t, map[string]verdictCase{
		"one slow write": {probes(func(v *peerpb.Vitals) { v.Disk = brief }, "n1"), "healthy"},
		"a disk":         {probes(func(v *peerpb.Vitals) { v.Disk = slow }, "n1"), "degraded: attention disk [n1]"},
		"all disks":      {probes(func(v *peerpb.Vitals) { v.Disk = slow }, "n0", "n1", "n2"), "degraded: attention disk [n0 n1 n2]"},
		"the bucket":     {probes(func(v *peerpb.Vitals) { v.Bucket = slow }, "n2"), "degraded: attention bucket [n2]"},
		"a hung request": {probes(func(v *peerpb.Vitals) { v.Bucket = &peerpb.Reading{WorstNanos: 3e9} }, "n2"), "degraded: attention bucket [n2]"},
		"inbound":        {probes(func(v *peerpb.Vitals) { v.Links["n2"] = slow }, "n0", "n1"), "degraded: attention network [n2]"},
		"one link":       {probes(func(v *peerpb.Vitals) { v.Links["n2"] = slow }, "n1"), "degraded: attention network [n1 n2]"},
	})
}

func TestUnreachableAddressNamesTheFlag(t *testing.T) {
	for err, want := range map[error]bool{context.DeadlineExceeded: true, syscall.EHOSTUNREACH: true, syscall.ECONNREFUSED: false} {
		if got := fmt.Sprint(nodeFindings(three(fails(err), 1))); strings.Contains(got, "--advertise-peer") != want {
			t.Errorf("%v: %s, want --advertise-peer named: %v", err, got, want)
		}
	}
}
