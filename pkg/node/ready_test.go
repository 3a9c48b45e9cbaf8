package node

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/internal/kv/quota"
	pb "github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// each calls f with every situation that can be.
func each(f func(situation)) {
	bools := []bool{false, true}
	texts := []string{"", "the bucket is full"}
	for _, failure := range []error{nil, errors.New("broken")} {
		for i := range 4 {
			for _, health := range []pb.Health{pb.Health_HEALTH_LOADING, pb.Health_HEALTH_HEALTHY, pb.Health_HEALTH_DEGRADED} {
				for _, degradation := range []need{"", disk, storage} {
					for role := range pb.PrimaryState_name {
						for _, leader := range bools {
							for _, commits := range []commits{notHere, byLog, byVoters, byDisk, refuses} {
								for j := range 32 {
									s := situation{
										failure: failure, stopping: i&1 != 0, handsOver: i&2 != 0, health: health, reason: "reason", degradation: degradation,
										role: pb.PrimaryState(role), hasLeader: leader, commits: commits, unavailable: texts[j&1], told: texts[j>>1&1], loading: j&4 != 0,
										primary: []string{"", "node-2"}[j>>3&1], sinceContact: time.Duration(j>>4) * time.Minute, contactTimeout: time.Second,
									}
									for _, use := range []quota.Use{{InUse: 99}, {InUse: 90, Limit: 100}, {InUse: 90, Limit: 100, Wanted: 11}} {
										s.quota = use
										switch {
										case (degradation != "") != (health == pb.Health_HEALTH_DEGRADED && !s.stopping): // trouble makes it degraded, and stopping without one
										case commits != notHere && !leader, s.told != "" && (commits != notHere || !leader):
										default:
											f(s)
										}
									}
								}
							}
						}
					}
				}
			}
		}
	}
}

// A node whose history the bucket contradicts says so before all that follows from it. The elector's word on another
// node explains why there is no Primary, and means nothing while there is one.
func TestReadinessOfHistory(t *testing.T) {
	each(func(s situation) {
		runs := s.failure == nil && !s.stopping && s.health != pb.Health_HEALTH_LOADING
		own, told := s, s
		own.mismatch, told.objection = "emptied", "emptied"
		if r := readinessOf(own); (r.Code == CodeHistory && r.Reason == "emptied") != runs {
			t.Fatalf("%+v: %+v", own, r)
		}
		if r := readinessOf(told); (r.Code == CodeHistory) != (runs && !s.hasLeader && readinessOf(s).Code != CodeDisk) {
			t.Fatalf("%+v: %+v", told, r)
		}
	})
}

// TestReadiness tries every situation: it is ready exactly if reads and writes are served, and what is
// said comes of what is.
func TestReadiness(t *testing.T) {
	count := map[Code]int{}
	each(func(s situation) {
		r := readinessOf(s)
		count[r.Code]++
		count[r.Warning.Code]++
		works := s.failure == nil && !s.stopping && (s.health == pb.Health_HEALTH_HEALTHY || s.degradation == storage)
		unavailable := s.unavailable != "" || s.degradation == storage
		writesWait := s.told != "" || s.commits == refuses || s.commits == byLog && unavailable
		if want := works && s.hasLeader && !writesWait; r.OK() != want {
			t.Errorf("%+v: %+v", s, r)
		}
		// What is only object storage's fault is said to be: a node that is left out for it serves
		// reads as well as any other.
		if want := works && (writesWait || !s.hasLeader && unavailable); (r.Code == CodeStorage) != want || r.Except(string(CodeStorage)) != (r.OK() || want) {
			t.Errorf("%+v: %+v", s, r)
		}
		if s.unavailable != "" && (r.Code == CodeStorage || r.Warning.Code == CodeStorage) && s.told == "" && !strings.HasSuffix(r.Reason+r.Warning.Reason, ": "+s.unavailable) {
			t.Errorf("%+v: the cause isn't named: %+v", s, r)
		}
		var warning Code
		switch {
		case !r.OK():
		case s.quota.Reached():
			warning = CodeQuota
		case unavailable:
			warning = CodeStorage
		case s.handsOver:
			warning = CodeHandingOver
		case s.sinceContact > s.contactTimeout:
			warning = CodeNoElector
		case s.quota.Near():
			warning = CodeQuota
		}
		if r.OK() != (r.Reason == "") || r.Warning.Code != warning || (warning == "") != (r.Warning.Reason == "") {
			t.Errorf("%+v: %+v", s, r)
		}
	})
	each(func(s situation) {
		s.expired = errors.New("the certificate expired")
		r := readinessOf(s)
		if count[r.Code]++; r.OK() || s.failure == nil && !s.stopping && (r.Code != CodeExpired || r.Reason != s.expired.Error()) {
			t.Errorf("%+v: %+v", s, r)
		}
	})
	for _, c := range Codes {
		if count[c] == 0 && c != CodeCertificate && c != CodeHistory { // each has a test of its own
			t.Errorf("%s is never said", c)
		}
	}
}

// A node that cluster.json still names as Primary doesn't say that it has yet to follow itself.
func TestFormerPrimaryFollowsNobody(t *testing.T) {
	for _, lost := range []bool{false, true} {
		r := readinessOf(situation{health: pb.Health_HEALTH_HEALTHY, primary: "node-1", named: true, lostDisk: lost})
		if r.Code != CodeNoPrimary || strings.Contains(r.Reason, "lost its data directory") != lost {
			t.Errorf("lost its disk: %v: %+v", lost, r)
		}
	}
}

// TestReadyWarnsOfTheCertificate, unless there is something more urgent to say.
func TestReadyWarnsOfTheCertificate(t *testing.T) {
	refused := errors.New("valid for localhost")
	warned := Readied{CodeCertificate, "valid for localhost"}
	unavailable := Readied{CodeStorage, "x"}
	for _, tc := range []struct {
		have Readiness
		err  error
		want Readiness
	}{
		{Readiness{Code: CodeOK}, nil, Readiness{Code: CodeOK}},
		{Readiness{Code: CodeOK}, refused, Readiness{Code: CodeOK, Warning: warned}},
		{Readiness{Code: CodeOK, Warning: unavailable}, refused, Readiness{Code: CodeOK, Warning: unavailable}},
		{Readiness{Code: CodeDisk}, refused, Readiness{Code: CodeDisk}},
	} {
		if got := tc.have.unlessRefused(tc.err); got != tc.want {
			t.Errorf("%+v with %v: %+v, want %+v", tc.have, tc.err, got, tc.want)
		}
	}
}

// TestDoubt: an idle node asks object storage nothing, unless there is a reason.
func TestDoubt(t *testing.T) {
	for _, c := range []struct {
		failing      bool
		waiting      time.Duration
		sinceContact bool
		tried        time.Duration
		want         bool
	}{
		{false, 0, false, time.Hour, false},
		{false, writesTake, false, time.Hour, false},
		{false, writesTake + 1, false, 0, true},
		{true, 0, false, 0, true},
		{false, 0, true, calmEvery - 1, false},
		{false, 0, true, calmEvery, true},
	} {
		if doubt(c.failing, c.waiting, c.sinceContact, c.tried) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

// The elector's word on missing voters explains why there is no Primary, for as long as that elector is heard.
func TestReadinessOfShortage(t *testing.T) {
	each(func(s situation) {
		want := readinessOf(s)
		if s.shortage = "netsyctl cluster recover"; s.sinceContact == 0 && (want.Code == CodeFollowing || want.Code == CodeNoPrimary) {
			want = Readiness{Code: CodeNoPrimary, Reason: s.shortage}
		}
		if got := readinessOf(s); got != want {
			t.Fatalf("%+v: %+v", s, got)
		}
	})
}
