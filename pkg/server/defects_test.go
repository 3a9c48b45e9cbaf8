package server

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/settings"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/fault"
	"github.com/netsy-io/netsy/pkg/objectstore/memstore"
)

func isRange(r *fault.Request) bool { return r.Ranged }

var dropsRanges = fault.If(isRange, fault.Fail(objectstore.ErrPermanent))

func TestNewClusterIsRefusedInADefectiveBucket(t *testing.T) {
	for _, role := range []string{"node", "elector"} {
		for _, initialized := range []bool{false, true} {
			inLAN(t, func(l *lan) {
				st := memstore.New(time.Now)
				proxy := fault.New(st, dropsRanges)
				if err := newbucket.Init(l.Context(), proxy, nil, newbucket.Secrecy{AllowUnencrypted: true}, newbucket.Quiet{}); objectstore.DefectOf(err) != objectstore.DefectRanges {
					l.Errorf("init returned %v, want the defect", err)
				}
				if initialized { // from a machine that isn't behind the proxy
					l.must(newbucket.Init(l.Context(), st, nil, newbucket.Secrecy{AllowUnencrypted: true}, newbucket.Quiet{}))
				}
				c := l.node("a", proxy, nil)
				c.role = role
				if report, err := l.check(c); err == nil || !strings.Contains(report, "proxy_cache off") {
					l.Errorf("--check of a %s returned %v, want the defect in:\n%s", role, err, report)
				}
				if err := l.start(c).failure(); objectstore.DefectOf(err) != objectstore.DefectRanges {
					l.Errorf("the %s returned %v, want the defect", role, err)
				}
			})
		}
	}
}

// A service manager repeats such a start for as long as it fails.
func TestFailedFirstStartLeavesNoTestObjects(t *testing.T) {
	inLAN(t, func(l *lan) {
		st := memstore.New(time.Now)
		noRegistration := fault.New(st, fault.If(fault.Puts("nodes/"), fault.Fail(objectstore.ErrPermanent)))
		if err := l.start(l.node("a", noRegistration, nil)).failure(); !errors.Is(err, objectstore.ErrPermanent) {
			l.Fatalf("the node returned %v, want the bucket's refusal", err)
		}
		for _, key := range l.keysIn(st) {
			if strings.HasPrefix(key, "probe/") && key != settings.Key {
				l.Errorf("the start left %s, want no test object", key)
			}
		}
	})
}

func TestExistingClusterReportsADefect(t *testing.T) {
	const finding = "attention: The bucket doesn't serve ranges of objects, so a new machine can't load a snapshot (found by node a)"
	inLAN(t, func(l *lan) {
		st := memstore.New(time.Now)
		proxy := fault.New(st)
		c := l.node("a", proxy, nil)
		h := l.start(c)
		h.put("v")
		l.shows(st, "!attention")
		h.stop()

		proxy.Inject(dropsRanges)
		l.start(c).serves("v")
		l.shows(st, finding)

		proxy.Heal()
		time.Sleep(exerciseAgainAfter)
		l.shows(st, "!attention")
	})
}

func TestStartOfAnExistingClusterDoesNotAwaitTheExercise(t *testing.T) {
	inLAN(t, func(l *lan) {
		proxy := fault.New(memstore.New(time.Now))
		c := l.node("a", proxy, nil)
		h := l.start(c)
		h.put("v")
		h.stop()
		proxy.Inject(fault.If(func(r *fault.Request) bool { return r.Ranged && strings.HasPrefix(r.Key, "probe/") }, fault.Hold(nil)))
		l.start(c).serves("v")
	})
}

func TestDefectThatAppearsLaterIsFound(t *testing.T) {
	inLAN(t, func(l *lan) {
		proxy := fault.New(memstore.New(time.Now))
		o := (&host{command: command{role: "compactor", name: "c", store: proxy}, lan: l}).options()
		proc, err := newStoreProcess(l.Context(), o)
		l.must(err)
		go proc.watchForDefects(l.Context())
		time.Sleep(time.Minute)
		proxy.Inject(dropsRanges)
		time.Sleep(exerciseEvery)
		if self, _ := proc.settings.recorded(); self.Defect != objectstore.DefectRanges {
			l.Errorf("the process reports %q, want the defect", self.Defect)
		}
	})
}
