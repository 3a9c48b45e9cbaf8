// Package etcdcheck checks a history with the unmodified model and validators of etcd's robustness tests. It translates
// the evidence of package check into their types. test/e2e/faults/README.md lists their limits.
package etcdcheck

import (
	"cmp"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap/zaptest"

	"github.com/netsy-io/netsy/test/internal/check"
)

// noTimeout keeps the verdict independent of the machine's load. After [narrow], the search has only one order to try.
const noTimeout = 0

// Validate fails the test if etcd's validators reject the history, or if one of them would have nothing to examine.
// The history must be uncompacted, without leases, and made of load.Recorded's Write and Read.
// Time and memory grow with the number of calls times the number of keys: the model copies all keys at each step.
func Validate(t *testing.T, e check.Evidence) {
	t.Helper()
	ops := slices.Concat(e.SettledOps(), ownWrites(e.Chunks))
	if i := slices.IndexFunc(ops, untranslatable); i >= 0 {
		t.Fatalf("there is no translation into etcd's model for %v", ops[i])
	}
	calls := operations(narrow(ops))
	reports := []report.ClientReport{{KeyValue: calls}}
	for _, w := range e.Watches {
		if len(w.Events) > 0 && len(w.Streams) == 0 {
			t.Fatalf("%s has kept no responses: start it with load.RecordWatch", w.Name)
		}
		reports = append(reports, report.ClientReport{ClientID: len(reports), Watch: watchOperations(w.Streams)})
	}
	n := tallyOf(ops, reports)
	t.Logf("etcd's validators examine %+v", n)
	if min(n.writes, n.linearizableReads, n.serializableReads, n.events, n.previousValues, n.progressNotifications) == 0 {
		t.Fatal("a validator would have nothing to examine: none of these numbers may be 0")
	}

	config := validate.Config{ExpectRevisionUnique: true}
	validate.ValidateAndReturnVisualize(t, zaptest.NewLogger(t), config, reports, persisted(e.Chunks, ops), noTimeout)
	if t.Failed() {
		t.Log(check.Broken, "etcd's validators reject the history")
		logFirstRejected(t, calls)
		for i, w := range e.Watches {
			t.Logf("client %d is %s", i+1, w.Name)
		}
	}
}

// tally counts the validators' inputs.
type tally struct {
	writes, linearizableReads, serializableReads  int
	events, previousValues, progressNotifications int
}

func tallyOf(ops []check.Op, reports []report.ClientReport) (n tally) {
	for _, o := range ops {
		switch {
		case o.Write():
			n.writes++
		case o.Linearizable():
			n.linearizableReads++
		default:
			n.serializableReads++
		}
	}
	for _, r := range reports {
		for _, w := range r.Watch {
			n.addResponses(w.Responses)
		}
	}
	return n
}

func (n *tally) addResponses(responses []model.WatchResponse) {
	for _, r := range responses {
		if r.IsProgressNotify {
			n.progressNotifications++
		}
		for _, e := range r.Events {
			n.events++
			if e.PrevValue != nil {
				n.previousValues++
			}
		}
	}
}

// logFirstRejected names the call at which the model stops, if there is one. etcd's own report is a web page with all
// keys at every step, which is too large for these histories.
func logFirstRejected(t *testing.T, calls []porcupine.Operation) {
	t.Helper()
	slices.SortFunc(calls, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	m := model.NonDeterministicModel
	state := m.Init()
	for _, c := range calls {
		ok, next := m.Step(state, c.Input, c.Output)
		if !ok {
			t.Logf("the model stops at %v: %s", c.Metadata, m.DescribeOperation(c.Input, c.Output))
			return
		}
		state = next
	}
}
