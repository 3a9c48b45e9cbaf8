package check

import (
	"fmt"
	"strings"
	"time"
)

// Kind is the type of an operation.
type Kind int

const (
	Put Kind = iota
	Delete
	Read
)

func (k Kind) String() string { return [...]string{"put", "delete", "read"}[k] }

// Always is the value of Op.If for an unconditional write.
const Always = -1

// Op is one call as its client observed it. Every put writes a unique value, so that it can be identified in logs,
// reads and watches.
type Op struct {
	Client string // each client makes one call at a time
	Node   string // the target node
	Kind   Kind
	Key    string
	End    string // range end as in etcd's API; a Delete has one only in a transaction with a put
	Value  string // Put only
	Lease  int64  // Put only
	If     int64  // writes only: the required mod revision, 0 for a missing key, or Always
	Txn    string // writes only: the enclosing transaction, if any, whose parts are recorded in order

	Serializable bool  // Read only: the result may be stale
	At           int64 // Read only: the requested revision, or 0 for the latest

	Outcome Outcome
	// Rev is the response's header revision, and is valid if Answered. Deleting a missing key is Refused, without an
	// error.
	Rev int64
	// Saw holds a Read's result in key order, or the result of a refused write's failure branch. It is valid if Shown
	// is set.
	Saw   []Event
	Shown bool
	Err   error // nil if there was an answer

	// Call and Return are the call's start and end, relative to the start of the run. Return is meaningless for a write
	// whose Outcome is Unknown.
	Call, Return time.Duration
}

// Write reports whether the op is a put or a deletion.
func (o Op) Write() bool { return o.Kind != Read }

// Answered reports whether the op has a header revision: it happened, or its
// condition did not hold.
func (o Op) Answered() bool { return o.Err == nil && o.Outcome != Unknown }

// Linearizable reports whether the response must reflect the latest state.
func (o Op) Linearizable() bool { return o.Write() || !o.Serializable && o.At == 0 }

func (o Op) String() string {
	what := fmt.Sprintf("%v %s", o.Kind, o.Key)
	if o.Kind == Put {
		what += fmt.Sprintf("=%.40s", strings.TrimRight(o.Value, "\x00")) // padding would hide the rest of the line
	}
	if o.End != "" {
		what += ".." + o.End
	}
	return fmt.Sprintf("%s (%s asked %s at %v..%v: %v, revision %d, %v)", what, o.Client, o.Node, o.Call, o.Return, o.Outcome, o.Rev, o.Err)
}
