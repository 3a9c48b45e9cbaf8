package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/keyring"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/cluster/quorum"
	"github.com/netsy-io/netsy/pkg/record"
	"github.com/netsy-io/netsy/pkg/status/clusterview"
)

func TestProtectionAndSchedules(t *testing.T) {
	now := time.Now()
	copied := func(store string, lag, every time.Duration) clusterview.View {
		b := &clusterview.Backup{Store: store, LagSeconds: lag.Seconds(), EverySeconds: int64(every.Seconds())}
		return clusterview.View{Store: "s3://first", Backup: b}
	}
	plain := func(use keyring.Use) clusterview.View {
		keys := []keyring.DataKeyStatus{{State: keyring.KeyActive}}
		return clusterview.View{Encryption: &keyring.Status{State: keyring.StateOn, Plain: &use, DataKeys: keys}}
	}
	passed := func(kind settings.PassKind, ago time.Duration, failures int) clusterview.View {
		p := &settings.Pass{Kind: kind, At: now.Add(-ago), Every: 900, Failures: failures}
		return clusterview.View{Roles: &clusterview.Roles{Complete: true, LastPass: p}, Nodes: []clusterview.Node{{Registered: true}}}
	}
	for _, c := range []struct {
		find func(*Observation) []Finding
		view clusterview.View
		want string // part of the only finding, or "" for none
	}{
		{backupFindings, copied("gs://copy", 14*time.Minute, 15*time.Minute), ""},
		{backupFindings, copied("gs://copy", time.Hour, 15*time.Minute), "missed a run"},
		{backupFindings, copied("gs://copy", 14*time.Minute, 0), "behind the object log"},
		{backupFindings, copied("file:///copy", 0, 0), "Run: netsyctl backup"},
		{encryptionFindings, plain(keyring.Use{Snapshots: 1}), "Run: netsyctl config set snapshot.restore_window=0"},
		{encryptionFindings, plain(keyring.Use{Snapshots: 1, FirstSnapshot: true}), ""},
		{encryptionFindings, plain(keyring.Use{Snapshots: 2, FirstSnapshot: true}), "2 snapshots"},
		{encryptionFindings, plain(keyring.Use{Snapshots: 1, FirstSnapshot: true, Chunks: true}), "chunks of the log"},
		{encryptionFindings, plain(keyring.Use{Pins: []keyring.PinUse{{Name: "x"}}}), "Run: netsyctl pin remove x"},
		{compactorFindings, passed(settings.Scheduled, 25*time.Minute, 0), ""},
		{compactorFindings, passed(settings.Scheduled, time.Hour, 0), "missed a run"},
		{compactorFindings, passed(settings.Scheduled, 0, 1), "failed"},
		{compactorFindings, passed(settings.Service, 0, 1), ""},
		{compactorFindings, passed(settings.Service, 0, 2), "failed"},
		{compactorFindings, passed(settings.BuiltIn, 2*time.Hour, 0), "No node runs a compactor"},
	} {
		s := &Observation{View: &c.view, Now: now, Target: advice.Fixed()}
		got := s.withTarget(c.find(s))
		if c.want == "" && len(got) > 0 ||
			c.want != "" && (len(got) != 1 || got[0].Level != Attention || !strings.Contains(got[0].String(), c.want)) {
			t.Errorf("got %v, want %q", got, c.want)
		}
	}
}

func TestWaitsAreExplained(t *testing.T) {
	now := time.Now()
	restored := &Observation{View: &clusterview.View{}, Seen: clusterview.Seen{Trouble: registry.ErrNotFound}}
	restored.Filled, restored.Waiting = true, []string{"a"}
	leased := &Observation{View: &clusterview.View{Cluster: &registry.Cluster{Epoch: 1, LeaseTimeout: 2 * time.Minute}}}
	uncopied := Fresh(&clusterview.View{CopyAwaited: now.Add(-time.Hour)}, now)
	for want, got := range map[string][]Finding{
		"Start an elector":     bucketFindings(restored),
		"read lease":           {electionFinding(leased, "")},
		"no copy was reported": backupFindings(uncopied),
	} {
		if len(got) != 1 || !strings.Contains(got[0].String(), want) {
			t.Errorf("got %v, want %q", got, want)
		}
	}
}

func TestNoRecoveryIsOfferedForANewCluster(t *testing.T) {
	for _, v := range []clusterview.Vacancy{{Waiting: []string{"a"}}, {Unused: true}, {}} {
		s := Observation{Vacancy: v}
		s.View, s.URL, s.Trouble, s.Target = &clusterview.View{}, "s3://b", registry.ErrNotFound, advice.Fixed()
		got, mayBeLost := bucketFindings(&s)[0], s.Waiting == nil && !s.Unused
		if strings.Contains(got.fix.String(), "recover") != mayBeLost {
			t.Errorf("got %v; want a recovery: %v", got, mayBeLost)
		}
	}
}

func TestJumpAfterALossIsExplained(t *testing.T) {
	a, b, c := registry.NodeRef{NodeID: "a"}, registry.NodeRef{NodeID: "b"}, registry.NodeRef{NodeID: "c"}
	cluster := registry.Cluster{Primary: b, Reserved: 2_500_000}
	quorum.GiveUp(&cluster, []registry.NodeRef{a, b}, nil, record.Pos{}, time.Now())
	cluster.Primary = c
	v := (&clusterview.Reading{Leadership: &clusterview.Leadership{Cluster: cluster}}).View("", "")
	v.Nodes = []clusterview.Node{{NodeID: "c", Registered: true, Primary: true, State: &clusterview.State{PrimaryState: "starting"}}}
	v.ObjectLog = &clusterview.LogEnd{Revision: 500_000}
	s := Fresh(v, time.Now())
	s.Target = advice.Fixed()
	got := fmt.Sprint(s.Report())
	for _, want := range []string{"c is skipping", "the disks of a and b were", "skips to revision 2500000", "goes 500000 revisions"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
