// Package etcdcheck checks a history with the unmodified model and validators of etcd's robustness tests. It translates
// the evidence of package check into their types. test/e2e/faults/README.md lists their limits.
package etcdcheck

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap/zaptest"

	"github.com/netsy-io/netsy/test/internal/check"
)

// noTimeout keeps the verdict independent of the machine's load. After [narrow], the search has only one order to try.
const noTimeout = 0

// emptyAtStart is the read by which etcd's validators learn that the history begins with an empty store.
var emptyAtStart = check.Op{Kind: check.Read, Key: "\x00", End: "\x00", Serializable: true, Outcome: check.Done, Rev: 1}

// Validate fails the test if etcd's validators reject the history, or if one of them would have nothing to examine.
// The history must be uncompacted, without leases, and made of load.Recorded's Write and Read.
// Time and memory grow with the number of calls times the number of keys: the model copies all keys at each step.
func Validate(t *testing.T, e check.Evidence) {
	t.Helper()
	ops := slices.Concat(e.SettledOps(), ownWrites(e.Chunks))
	if i := slices.IndexFunc(ops, untranslatable); i >= 0 {
		t.Fatalf("there is no translation into etcd's model for %v", ops[i])
	}
	narrowed := narrow(append([]check.Op{emptyAtStart}, ops...))
	calls := operations(narrowed)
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

	logged := persisted(e.Chunks, ops)
	compareWithLog(t, ops, logged)
	config := validate.Config{ExpectRevisionUnique: true}
	if err := validate.ValidateAndReturnVisualize(zaptest.NewLogger(t), config, reports, logged, noTimeout).Error(); err != nil {
		t.Error(err)
	}
	if t.Failed() {
		t.Log(check.Broken, "etcd's validators reject the history")
		logFirstRejected(t, narrowed)
		for i, w := range e.Watches {
			t.Logf("client %d is %s", i+1, w.Name)
		}
	}
}

// compareWithLog checks what etcd's validators take for granted: the log has every acknowledged write, and only
// requests that somebody sent.
func compareWithLog(t *testing.T, ops []check.Op, logged []model.EtcdRequest) {
	t.Helper()
	text := func(r model.EtcdRequest) string { return fmt.Sprintf("%+v", r.Txn) }
	inLog, sent := map[string]bool{}, map[string]bool{}
	for _, r := range logged {
		inLog[text(r)] = true
	}
	for _, o := range ops {
		r := text(request(o))
		sent[r] = true
		if madeRevision(o) && !inLog[r] {
			t.Errorf("%v was not persisted", o)
		}
	}
	for r := range inLog {
		if !sent[r] {
			t.Errorf("%s is in the log, but was not sent by client", r)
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
func logFirstRejected(t *testing.T, ops []check.Op) {
	t.Helper()
	slices.SortFunc(ops, func(a, b check.Op) int { return cmp.Compare(a.Call, b.Call) })
	calls := operations(ops)
	m := model.NonDeterministicModel(model.ModelKeys(calls))
	state := m.Init()
	for i, c := range calls {
		ok, next := m.Step(state, c.Input, c.Output)
		if !ok {
			t.Logf("the model stops at %v: %s", ops[i], m.DescribeOperation(c.Input, c.Output))
			return
		}
		state = next
	}
}
