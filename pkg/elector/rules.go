package elector

// rules is one decision: the first rule with a result other than zero makes it. Rules are pure
// functions of an immutable input. DESIGN.md gives the reason for each, under its name.
type rules[In any, Out comparable] []struct {
	name  string
	apply func(In) Out
}

func (rs rules[In, Out]) decide(in In) Out {
	out, _ := rs.explain(in)
	return out
}

// explain is decide with the name of the rule that has decided, or "" if none applies.
func (rs rules[In, Out]) explain(in In) (none Out, rule string) {
	for _, r := range rs {
		if out := r.apply(in); out != none {
			return out, r.name
		}
	}
	return none, ""
}

func when[In any](applies func(In) bool, then action) func(In) action {
	return func(in In) action {
		if applies(in) {
			return then
		}
		return ""
	}
}

type action string

const (
	keep         action = "keep" // leave the Primary, or the lock, as it is
	hold         action = "wait"
	tell         action = "tell" // announce its election to the Primary
	proceed      action = "elect"
	depose       action = "depose" // elect once no read lease can be in use
	deposeCutOff action = "depose as cut off"
	refuse       action = "refuse"
	fallShort    action = "fall short"
	skip         action = "skip the epoch"
	adopt        action = "adopt"
	exclude      action = "exclude"
	giveWay      action = "give way"
)

// priorRules decide whether the previous Primary keeps its term. If none applies, the leader waits.
var priorRules = rules[prior, action]{
	{"first-term", when(prior.firstTerm, proceed)},
	{"stepped-down", when(prior.steppedDown, proceed)},
	{"promised-next", when(prior.promisedNext, depose)},
	{"outranked", when(prior.outranked, depose)},
	{"serving", when(prior.serving, keep)},
	{"untold", when(prior.untold, tell)},
	{"just-told", when(prior.justTold, keep)},
	{"failed", when(prior.answered, depose)},
	{"followed", when(prior.mostNodesFollow, hold)},
	{"lost", when(prior.lost, depose)},
	{"silent", when(prior.leasesOver, depose)},
}

// successorRules decide whether a node should replace a flawed Primary. If none applies, it doesn't.
var successorRules = rules[succession, action]{
	{"too-soon", when(succession.tooSoon, keep)},
	{"vacant", when(succession.vacant, keep)},
	{"bucket-unproven", when(succession.bucketUnproven, keep)},
	{"reached-by-more", when(succession.reachedByMore, deposeCutOff)},
	{"fitter", when(succession.fitter, depose)},
}

// surveyRules decide whether to ask for promises. If none applies, the leader asks.
var surveyRules = rules[survey, action]{
	{"contradicted", when(survey.contradicted, refuse)},
	{"too-few", when(survey.tooFew, fallShort)},
	{"epoch-taken", when(survey.epochTaken, skip)},
	{"was-cut-off", when(survey.wasCutOff, hold)},
}

// waitRules decide whether missing answers are worth more than lateGrace.
var waitRules = rules[tally, action]{
	{"no-heir", when(tally.noHeir, hold)},
	{"hint-unmet", when(tally.hintUnmet, hold)},
	{"fitter-expected", when(tally.fitterExpected, hold)},
	{"fitter-possible", when(tally.fitterPossible, hold)},
}

// promiseRules decide what follows the promises. If none applies, a winner is appointed.
var promiseRules = rules[tally, action]{
	{"fitter-heir", when(tally.fitterHeir, adopt)},
	{"no-winner", when(tally.noWinner, fallShort)},
	{"in-vain", when(tally.inVain, hold)},
}

// candidateRules decide which nodes can't win. The last two keep acknowledged writes.
var candidateRules = rules[candidacy, action]{
	{"unhealthy", when(candidacy.unhealthy, exclude)},
	{"unsupported", when(candidacy.unsupported, exclude)},
	{"lacks-members", when(candidacy.lacksMembers, exclude)},
}

// fitnessRules decide which of two nodes that can win is fitter.
var fitnessRules = rules[pair, int]{
	{"rank", pair.byRank},
	{"suspicion", pair.byGrade},
}

// choiceRules decide between two equally fit nodes.
var choiceRules = rules[pair, int]{
	{"history", pair.byHistory},
	{"hint", pair.byHint},
	{"links", pair.byLinks},
	{"start", pair.byStart},
	{"id", pair.byID},
}

// lockRules decide whether an elector leaves the lock to the others. If none applies, it competes.
var lockRules = rules[ability, action]{
	{"blind", when(ability.blind, giveWay)},
	{"last-resort", when(ability.lastResort, keep)},
	{"unfit", when(ability.unfit, giveWay)},
}

// sideRules decide whether the leader must hand over to a waiting elector. If none applies, it stays.
var sideRules = rules[sides, action]{
	{"only-leader-works", when(sides.onlyLeaderWorks, keep)},
	{"only-other-works", when(sides.onlyOtherWorks, giveWay)},
	{"other-is-larger", when(sides.otherIsLarger, giveWay)},
}
