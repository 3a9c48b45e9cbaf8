package clusterview

import (
	"context"
	"time"
)

// A part is something that the Collector reads. To add a fact, give it a field of View, a row
// here, and a rule in package findings.
type part struct {
	name   string // shown on the page if the part is damaged
	use    use
	read   func(*Collector, context.Context, *Reading) error
	redact func(*View) // required; it must copy what it changes behind a pointer of the Reading

	need           need
	when           func(*Reading) bool // nil means always
	withoutCluster bool                // it is read even if cluster.json is missing

	// These concern only Refresh.
	every       time.Duration
	provisional func(*Reading) bool    // the result is about to change, so every doesn't apply
	slow        bool                   // the parts before it are published first
	seen        func(*Seen) *time.Time // set if a finding or the page depends on the part's age
}

// use is a set of the Collector's callers.
type use int

const (
	forCommand use = 1 << iota
	forPage
	forRecovery

	forDisplay = forCommand | forPage
	forAll     = forDisplay | forRecovery
)

// need tells what it means if a part can't be read.
type need int

const (
	optional  need = iota // the failure is one of View.Problems
	deniable              // the same, unless access is denied, as by an older IAM policy
	required              // only a command reads on; a polling page would repeat each failure
	essential             // nobody reads on
)

const (
	// listEvery is the page's interval for most parts, which together cost about 15 requests.
	listEvery = time.Minute
	// restoreWindowEvery is longer, because the window changes slowly and costs up to 20 requests.
	restoreWindowEvery = 5 * time.Minute
)

// parts are read in this order.
var parts = []part{{
	name: "cluster.json", use: forAll, need: essential,
	read: (*Collector).readLeadership, redact: redactLeadership,
	seen: func(s *Seen) *time.Time { return &s.Leadership },
}, {
	// If the bucket was emptied, only the nodes know.
	name: "the list of nodes", use: forAll, need: required, withoutCluster: true, every: listEvery,
	read: (*Collector).readRegistered, redact: redactRegistered,
	seen: func(s *Seen) *time.Time { return &s.Registered },
}, {
	// The page gets this and the handshakes from Poll, which doesn't wait for the bucket.
	name: "the nodes' state", use: forCommand | forRecovery, withoutCluster: true,
	read: (*Collector).readAnswers, redact: redactAnswers,
}, {
	// This precedes the end of the log, which can't be read if the check has found it damaged.
	name: "the result of the bucket's check", use: forDisplay, need: deniable, every: listEvery,
	read: (*Collector).readBucketCheck, redact: redactBucketCheck,
	seen: func(s *Seen) *time.Time { return &s.Checks },
}, {
	// This follows the nodes' state, so that their records have had time to be uploaded.
	name: "the end of the log", use: forDisplay, need: required, every: listEvery, slow: true,
	read: (*Collector).readEnd, redact: nothingSecret,
	seen: func(s *Seen) *time.Time { return &s.End },
	// Either the log has grown, or it has lost chunks.
	provisional: func(r *Reading) bool {
		return r.End != nil && r.Leadership != nil && r.Leadership.Cluster.Floor().Compare(r.End.Last) != nil
	},
}, {
	name: "the copier's report", use: forDisplay, need: deniable, every: listEvery,
	read: (*Collector).readBackup, redact: redactBackup,
	seen: func(s *Seen) *time.Time { return &s.Backup },
}, {
	name: "the result of the copy's check", use: forDisplay, need: deniable, every: listEvery,
	read: (*Collector).readCopyCheck, redact: redactCopyCheck,
}, {
	name: "the list of snapshots", use: forDisplay, need: required, every: listEvery,
	read: (*Collector).readSnapshots, redact: nothingSecret,
	seen: func(s *Seen) *time.Time { return &s.Snapshots },
}, {
	name: "the record of settings", use: forDisplay, need: deniable, every: listEvery,
	read: (*Collector).readSettings, redact: redactRoles,
}, {
	name: "the state of encryption", use: forDisplay, every: listEvery,
	read: (*Collector).readEncryption, redact: redactEncryption,
	when: func(r *Reading) bool { return r.use == forCommand || r.usesKeys() },
}, {
	name: "the restore window", use: forDisplay, every: restoreWindowEvery, slow: true,
	read: (*Collector).readRestoreWindow, redact: redactRestoreWindow,
	seen: func(s *Seen) *time.Time { return &s.Reach },
	// A new cluster is about to write its first chunk.
	provisional: func(r *Reading) bool { return r.view.Reach != nil && r.view.Reach.Oldest == nil },
}, {
	// Refresh looks for these even if the reading has stopped: see refreshStrays.
	name: "the list of foreign objects", use: forCommand,
	read: (*Collector).readStrays, redact: redactStrays,
	when: (*Reading).suspectsStrays,
}, {
	name: "the nodes' history", use: forCommand,
	read: (*Collector).readUnreportedMismatch, redact: nothingSecret,
}, {
	name: "the handshakes", use: forCommand,
	read: (*Collector).readHandshakes, redact: nothingSecret,
}, {
	name: "the clocks", use: forCommand,
	read: (*Collector).readClocks, redact: nothingSecret,
}, {
	// This comes last, so that it is at least as recent as all else that a recovery relies on.
	name: "the authenticated end of the log", use: forRecovery, need: essential,
	read: (*Collector).readAuthenticatedEnd, redact: nothingSecret,
}}
