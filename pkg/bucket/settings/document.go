package settings

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/netsy-io/netsy/pkg/bucket/expiry"
	"github.com/netsy-io/netsy/pkg/bucket/presence"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Key is the document's key. All released access policies let every server and the operator write
// below probe/. Without the suffix .json, no release takes the object for a trace of a history.
const Key = "probe/settings"

// Document is the object at Key.
type Document struct {
	Record
	Processes []Process `json:"processes,omitempty"` // ordered by role and name
	LastPass  *Pass     `json:"last_pass,omitempty"` // nil until a compactor has reported one
	Awaited   Awaited   `json:"awaited,omitzero"`
}

// Awaited tells since when the cluster has relied on processes other than its nodes for each job.
// A time is zero while it doesn't.
type Awaited struct {
	Pass time.Time `json:"pass,omitzero"`
	Copy time.Time `json:"copy,omitzero"`
}

// Record holds the settings that belong to the cluster, in whichever bucket it lives.
type Record struct {
	Seq    int64            `json:"seq"`              // grows with each change of Values
	Values map[string]Value `json:"values,omitempty"` // by path in the cluster file; no defaults
	// Complete is set once every registered node has reported. Until then a node of an earlier
	// version may have a cluster file of which the record knows nothing.
	Complete bool `json:"complete"`
}

// Equal reports whether two records are the same.
func (r Record) Equal(o Record) bool {
	return r.Seq == o.Seq && r.Complete == o.Complete && maps.Equal(r.Values, o.Values)
}

// Put records a value, or removes it if v is zero. It doesn't change the map of other copies of r.
func (r *Record) Put(path string, v Value) {
	if r.Values[path] == v {
		return
	}
	values := map[string]Value{}
	maps.Copy(values, r.Values)
	values[path] = v
	if v == (Value{}) {
		delete(values, path)
	}
	r.Seq, r.Values = r.Seq+1, values
}

// Value is a recorded setting.
type Value struct {
	Value string        `json:"value"`
	From  presence.Role `json:"from"` // Command, or the role whose cluster file gave the value
	// Shared is set once the files of both nodes and separate electors have had the value. A rollback
	// then removes it from both, in any order.
	Shared bool `json:"shared,omitempty"`
}

// Command is the Value.From of a setting that netsyctl config set has recorded. No process has this role.
const Command presence.Role = "command"

// Process is what a process reports about itself.
type Process struct {
	Role    presence.Role `json:"role"`
	Name    string        `json:"name"`
	Address string        `json:"address,omitempty"` // a separate elector's port
	Health  string        `json:"health,omitempty"`  // the address on which its health port listens
	Version string        `json:"version,omitempty"` // empty for a node, whose registration has it, and up to 0.10.0

	BuiltIn   []presence.Role `json:"built_in,omitempty"`   // a node's further roles
	Scheduled bool            `json:"scheduled,omitempty"`  // a compactor that makes one pass and exits
	WantsCopy bool            `json:"wants_copy,omitempty"` // its settings name a second bucket

	// File holds the settings that the process's cluster file sets. It is nil without a file.
	File map[string]string `json:"file"`
	// Unedited is set if its only file is the one that the package installs, with nothing changed.
	Unedited bool `json:"unedited,omitempty"`
	// Own holds the settings that its file or its flags set.
	Own map[string]string `json:"own,omitempty"`
	// Taken holds the recorded settings that it took at its start, and can't change while it runs.
	Taken map[string]string `json:"taken,omitempty"`

	Hazards []expiry.Hazard `json:"hazards,omitempty"`
	// Defect is what its last test of the bucket has found. It is no Hazard, because 0.10.0 would show a hazard of an
	// unknown kind as expired credentials.
	Defect objectstore.Defect `json:"defect,omitempty"`

	// Seen is when it last reported, by its own clock. It is zero for a node, which has a registration.
	Seen time.Time `json:"seen,omitzero"`
}

func (p Process) String() string { return string(p.Role) + " " + p.Name }

// Is reports whether two reports are of one process. Electors that share a certificate also share
// its name.
func (p Process) Is(o Process) bool {
	return p.Role == o.Role && p.Name == o.Name && p.Address == o.Address
}

// Has reports whether the process runs a role.
func (p Process) Has(role presence.Role) bool {
	return p.Role == role || slices.Contains(p.BuiltIn, role)
}

// Pass is a compactor's pass.
type Pass struct {
	By       string    `json:"by"`
	Kind     PassKind  `json:"kind"`
	At       time.Time `json:"at"` // by the compactor's clock
	Result   string    `json:"result"`
	Failures int       `json:"failures,omitempty"` // failed passes in a row, up to this one
	// Every is the expected time between two reported passes, in seconds.
	Every int64 `json:"every_seconds"`
}

// PassKind tells how a compactor runs.
type PassKind string

const (
	BuiltIn   PassKind = "built-in"
	Service   PassKind = "service"
	Scheduled PassKind = "scheduled"
)

// Find returns the report of a process, or nil.
func (d *Document) Find(role presence.Role, name string) *Process {
	i := slices.IndexFunc(d.Processes, func(p Process) bool { return p.Role == role && p.Name == name })
	if i < 0 {
		return nil
	}
	return &d.Processes[i]
}

// Report adds or replaces a process's report.
func (d *Document) Report(p Process) {
	d.Forget(p.Is)
	d.Processes = append(d.Processes, p)
	slices.SortFunc(d.Processes, func(a, b Process) int {
		return cmp.Or(cmp.Compare(a.String(), b.String()), cmp.Compare(a.Address, b.Address))
	})
}

// Forget removes the reports that match.
func (d *Document) Forget(match func(Process) bool) {
	d.Processes = slices.DeleteFunc(d.Processes, match)
}
