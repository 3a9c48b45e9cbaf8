package findings

import (
	"fmt"
	"slices"
)

// Code is a stable identifier for a node's condition. docs/reference/alerts.md#readiness-codes lists the codes.
type Code string

const (
	CodeOK         Code = "ok"
	CodeFailed     Code = "failed"       // the process has failed and is about to exit
	CodeStopping   Code = "stopping"     // the node was asked to stop and is handing over
	CodeStarting   Code = "starting"     // the node isn't serving its ports yet
	CodeDisk       Code = "disk"         // the local disk can't be read or written; as a warning, it is nearly full and puts are refused
	CodeHistory    Code = "history"      // the bucket was emptied, rolled back or replaced
	CodeTakingOver Code = "taking_over"  // the node was elected and is taking over the object log
	CodeLoading    Code = "loading"      // the local copy is catching up
	CodeFollowing  Code = "connecting"   // there is a Primary, but the node isn't following it yet
	CodeNoElector  Code = "no_elector"   // no contact with an elector; only a warning if there is a Primary
	CodeNoPrimary  Code = "no_primary"   // an elector is in contact, but no Primary is known
	CodeStorage    Code = "storage_away" // object storage is failing; only a warning if writes are not blocked

	CodeExpired Code = "certificate_expired" // its certificate or the CA's has expired: no new connection can be made

	CodeHandingOver Code = "handing_over" // a warning: the Primary is stepping down on request, and writes wait
	CodeCertificate Code = "certificate"  // a warning: etcd clients will refuse the node's certificate, or the node refuses new TLS files
	CodeSlowUplink  Code = "slow_uplink"  // a warning: uploads advance, but hold writers back
	CodeQuota       Code = "quota"        // a warning: the quota is nearly reached, or reached so that puts are refused
)

// Codes lists all codes.
var Codes = []Code{
	CodeOK, CodeFailed, CodeStopping, CodeStarting, CodeDisk, CodeHistory, CodeTakingOver, CodeLoading, CodeFollowing, CodeNoElector, CodeNoPrimary, CodeStorage,
	CodeHandingOver, CodeCertificate, CodeQuota, CodeSlowUplink, CodeExpired,
}

// Readiness describes whether a node serves requests, and if not, why.
type Readiness struct {
	Code   Code
	Reason string // human-readable; empty if OK

	Warning Condition // a problem that doesn't prevent serving; zero if there is none
}

// Condition is a code with a human-readable reason.
type Condition struct {
	Code   Code   `json:"code"`
	Reason string `json:"reason"`
}

// OK reports whether the node serves reads and writes.
func (r Readiness) OK() bool { return r.Code == CodeOK }

// UnlessRefused adds err, the reason why clients or the node itself refuse a certificate, as a warning. It returns r
// unchanged if err is nil, or if r is not ready or already has a warning.
func (r Readiness) UnlessRefused(err error) Readiness {
	if r.OK() && r.Warning.Code == "" && err != nil {
		r.Warning = Condition{CodeCertificate, err.Error()}
	}
	return r
}

// Line formats r as one human-readable line.
func (r Readiness) Line() string {
	switch {
	case !r.OK():
		return fmt.Sprintf("not ready (%s): %s", r.Code, r.Reason)
	case r.Warning.Code != "":
		return fmt.Sprintf("ready; %s: %s", r.Warning.Code, r.Warning.Reason)
	}
	return "ready"
}

// Except is like OK, but also treats the given codes as ready.
func (r Readiness) Except(codes ...string) bool {
	return r.OK() || slices.Contains(codes, string(r.Code))
}
