package elector

import (
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/leaderlock"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/cluster/fitness"
	"github.com/netsy-io/netsy/pkg/netsypb/peerpb"
)

// decision is a row of the table: in a scene with these changes, the question has this answer.
type decision struct {
	rule     string // the rule without which the answer differs; empty for a default, or a rule's limit
	question func(*scene) any
	changes  []change
	want     any
}

func (d decision) got() any { return d.question(newScene(d.changes...)) }

func given(changes ...change) []change { return changes }

const noRule action = ""

var decisions = []decision{
	{"first-term", isDue, given(leased, func(s *scene) { s.cluster = registry.Cluster{} }), proceed},
	{"stepped-down", isDue, given(leased, idleSince(4)), proceed},
	{"promised-next", isDue, given(promised(1, 5)), proceed},
	{"", isDue, given(promised(1, 5), leased), hold},
	{"outranked", isDue, given(slowDisk(0)), proceed},
	{"outranked", isDue, given(silentFor(fitness.SilenceLimit)), proceed},
	{"", isDue, given(silentFor(fitness.SilenceLimit), leased), hold},
	{"", isDue, given(silentFor(fitness.SilenceLimit), leased, leaseFree), proceed},
	{"", isDue, given(slowDisk(0), leased), hold},
	{"", isDue, given(slowDisk(0), leased, leaseFree), proceed},
	{"", isDue, given(suspectDisk(0)), keep},
	{"serving", isDue, nil, keep},
	{"untold", isDue, given(idleSince(3)), tell},
	{"just-told", isDue, given(idleSince(3), toldAgo(time.Second)), keep},
	{"failed", isDue, given(idleSince(3), toldAgo(time.Minute)), proceed},
	{"failed", isDue, given(degradedNode(0)), proceed},
	{"followed", isDue, given(silentFor(time.Second)), hold},
	{"lost", isDue, given(killed, leased, leaseFree), proceed},
	{"lost", isDue, given(connecting(0), silentFor(lateGrace), abandoned, leased, leaseFree), proceed},
	{"", isDue, given(connecting(0), abandoned, leased, leaseFree), hold},
	{"", isDue, given(killed, leased, leaseFree, func(s *scene) { s.hasty = s.now }), hold},
	{"", isDue, given(killed, leased), hold},
	{"silent", isDue, given(killed), proceed},

	{"too-soon", replacedAs, given(slowDisk(0), func(s *scene) { s.replacements.made(s.now) }), fitness.Fit},
	{"vacant", replacedAs, given(killed, silentFor(time.Minute)), fitness.Fit},
	{"bucket-unproven", replacedAs, given(silentFor(fitness.SilenceLimit), unprobed), fitness.Fit},
	{"", replacedAs, given(silentFor(testSuccessorsFor), unprobed), fitness.Failing},
	{"", replacedAs, given(silentFor(fitness.SilenceLimit), strandedFor(time.Second)), fitness.Failing}, // at once
	{"", replacedAs, given(silentFor(fitness.SilenceLimit), strandedReplica), fitness.Failing},
	{"", replacedAs, given(slowDisk(0), strandedFor(time.Second)), fitness.Slow},
	{"reached-by-more", replacedAs, given(strandedReplica), fitness.CutOff},
	{"fitter", replacedAs, given(slowDisk(0)), fitness.Slow},
	{"", replacedAs, given(slowDisk(0), slowDisk(1)), fitness.Fit}, // the election would need a slow disk

	{"contradicted", afterSurvey, given(killed, remembers(&peerpb.History{Epoch: 9, Seq: 99})), refuse},
	{"too-few", afterSurvey, given(killed, answersLate(1)), fallShort},
	{"epoch-taken", afterSurvey, given(killed, promised(1, 5)), skip},
	{"was-cut-off", afterSurvey, given(killed, func(s *scene) { s.nodes[1].reconnected = s.now }), hold},
	{"", afterSurvey, given(killed), noRule},

	{"no-heir", isDecided, given(killed, func(s *scene) { s.nodes[1] = contact{missing: true} }, answersLate(1)), false},
	{"hint-unmet", isDecided, given(hinted(1), answersLate(1)), false},
	{"fitter-expected", isDecided, given(killed, twoVoters, slowDisk(1), answersLate(2)), false},
	{"fitter-possible", isDecided, given(killed, twoVoters, noBucket(1), newlyLeading, answersLate(2)), false},
	{"", isDecided, given(killed, twoVoters, newlyLeading, answersLate(2)), true},

	{"fitter-heir", afterPromises, given(killed, noBucket(1), ahead(1)), adopt},
	{"no-winner", afterPromises, given(killed, answersLate(1)), fallShort},
	{"in-vain", afterPromises, given(slowAgainstNoBucket, answersLate(2)), hold},
	{"in-vain", afterPromises, given(slowAgainstNoBucket, answersLate(2), newlyLeading), hold},
	{"", afterPromises, given(slowAgainstNoBucket, answersLate(2), func(s *scene) { s.waited = slowSuccessorWithin }), noRule},

	{"unhealthy", winner, given(killed, func(s *scene) { s.states[2].Health = peerpb.Health_HEALTH_LOADING }), "n1"},
	{"unsupported", winner, given(killed, slowDisk(1), ahead(1)), "n1"},
	{"lacks-members", winner, given(killed, remembers(&peerpb.History{Mismatch: string(registry.MismatchShort), Members: []string{"n0"}})), nil},
	{"rank", winner, given(strandedReplica, startedLast(0), suspectDisk(1), suspectDisk(2)), "n2"},
	{"suspicion", winner, given(killed, suspectDisk(2)), "n1"},
	{"", winner, given(hinted(2), suspectDisk(2)), "n2"},
	{"", winner, given(hinted(2), suspectDisk(2), connecting(0), newlyLeading), "n2"},
	{"", winner, given(slowAgainstNoBucket, startedLast(1), newlyLeading), "n2"},
	{"history", winner, given(ahead(1), hinted(2)), "n1"},
	{"hint", winner, given(hinted(1), startedLast(2)), "n1"},
	{"links", winner, given(silentFor(fitness.SilenceLimit), strandedFor(2*time.Second), startedLast(1)), "n2"},
	{"", winner, given(killed, strandedFor(time.Second), startedLast(1)), "n1"}, // n2 has yet to notice
	{"start", winner, given(startedLast(1)), "n1"},
	{"id", winner, nil, "n2"},

	{"blind", stands(ability{blindFor: blindLimit, steppedIn: true}), nil, true},
	{"", stands(ability{blindFor: blindLimit - 1}), nil, false},
	{"last-resort", stands(ability{own: unfitBy(fitness.Bucket, vacancyLimit)}), nil, false},
	{"last-resort", stands(ability{own: unfitBy(fitness.Bucket, 0), steppedIn: true}), nil, false},
	{"unfit", stands(ability{own: unfitBy(fitness.Bucket, 0)}), nil, true},
	{"unfit", stands(ability{own: unfitBy(fitness.Network, 0)}), nil, true},
	{"", stands(ability{own: unfitBy(fitness.Disk, 0)}), nil, false},

	{"only-leader-works", handsOver(reaching(true, "a"), reaching(false, "b", "c")), nil, false},
	{"only-other-works", handsOver(reaching(false, "a", "b"), reaching(true, "c")), nil, true},
	{"other-is-larger", handsOver(reaching(true, "a"), reaching(true, "b", "c")), nil, true},
	{"", handsOver(reaching(true, "a"), reaching(true, "a", "b")), nil, false},
}

func TestDecisions(t *testing.T) {
	for i, d := range decisions {
		if got := d.got(); got != d.want {
			t.Errorf("row %d (%s): %v, want %v", i, d.rule, got, d.want)
		}
	}
}

func TestEveryRuleIsNeeded(t *testing.T) {
	withoutEachRule(func(name string) {
		if !slices.ContainsFunc(decisions, func(d decision) bool { return d.rule == name }) {
			t.Errorf("the rule %s has no row", name)
		}
		for i, d := range decisions {
			if d.rule == name && d.got() == d.want {
				t.Errorf("row %d passes without the rule %s", i, name)
			}
		}
	})
}

func TestDesignListsTheRules(t *testing.T) {
	design, err := os.ReadFile("DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for _, row := range regexp.MustCompile("(?m)^\\|[^|]*\\| `([a-z-]+)` \\| [a-z ]+ \\| [A-Z]").FindAllSubmatch(design, -1) {
		got = append(got, string(row[1]))
	}
	withoutEachRule(func(name string) { want = append(want, name) })
	if !slices.Equal(got, want) {
		t.Errorf("DESIGN.md lists\n%v, want\n%v", got, want)
	}
}

// withoutEachRule calls f while one rule is removed, so its caller must not be a parallel test.
func withoutEachRule(f func(name string)) {
	withoutEach(&priorRules, f)
	withoutEach(&successorRules, f)
	withoutEach(&surveyRules, f)
	withoutEach(&waitRules, f)
	withoutEach(&promiseRules, f)
	withoutEach(&candidateRules, f)
	withoutEach(&fitnessRules, f)
	withoutEach(&choiceRules, f)
	withoutEach(&lockRules, f)
	withoutEach(&sideRules, f)
}

func withoutEach[In any, Out comparable](list *rules[In, Out], f func(name string)) {
	all := *list
	defer func() { *list = all }()
	for i, r := range all {
		*list = slices.Delete(slices.Clone(all), i, i+1)
		f(r.name)
	}
}

// The questions.

func isDue(s *scene) any         { return prior{s.view(), s.nodes[0].state}.judge() }
func replacedAs(s *scene) any    { return s.view().replacement().Grade }
func afterPromises(s *scene) any { return promiseRules.decide(s.tally()) }

func afterSurvey(s *scene) any {
	return surveyRules.decide(survey{view: s.view(), replies: replies{all: s.answers(), answers: s.answers()}})
}

func isDecided(s *scene) any {
	v := s.view().with(s.answers())
	return v.ballot(v.hint()).decided(s.answers())
}

func winner(s *scene) any {
	t := s.tally()
	if t.noWinner() {
		return nil
	}
	return choose(t.winners(), t.hint, s.cluster.Primary.NodeID).NodeId
}

func stands(s ability) func(*scene) any { return func(*scene) any { return s.standsAside() } }

func unfitBy(r fitness.Resource, unheard time.Duration) *peerpb.Vitals {
	return &peerpb.Vitals{Unfit: &peerpb.Unfit{Resource: string(r)}, UnheardNanos: int64(unheard)}
}

func handsOver(leading, waiting leaderlock.Connectivity) func(*scene) any {
	return func(*scene) any { return outreaches(waiting, leading) }
}

func reaching(canElect bool, nodes ...string) leaderlock.Connectivity {
	return leaderlock.Connectivity{CanElect: canElect, Nodes: nodes}
}
