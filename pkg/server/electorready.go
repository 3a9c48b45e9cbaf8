package server

import (
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/pkg/base/advice"
	"github.com/netsy-io/netsy/pkg/bucket/bootstrap"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
)

// ElectorCode is a stable identifier of an elector's state. docs/reference/alerts.md#readiness-codes lists the codes.
type ElectorCode string

const (
	ElectorInOffice      ElectorCode = "in_office"      // ready
	ElectorStandingBy    ElectorCode = "standing_by"    // ready: another elector leads, or is about to
	ElectorOriginRefused ElectorCode = "origin_refused" // the bucket's contents prevent bootstrapping
	ElectorStorageAway   ElectorCode = "storage_away"   // object storage is unavailable, or refuses writes
	ElectorHeldUp        ElectorCode = "held_up"        // needs an operator: a damaged document or a missing permission

	ElectorExpired ElectorCode = "certificate_expired" // its certificate or the CA's has expired: it can't connect to nodes
)

var electorCodes = []ElectorCode{ElectorInOffice, ElectorStandingBy, ElectorOriginRefused, ElectorStorageAway, ElectorHeldUp, ElectorExpired}

// electorReadiness is an elector's response to /readyz.
type electorReadiness struct {
	OK       bool        `json:"ok"`
	Code     ElectorCode `json:"code"`
	Reason   string      `json:"reason"` // human-readable; empty if OK
	IsLeader bool        `json:"in_office"`
}

// Line formats r as one line of text.
func (r electorReadiness) Line() string {
	if r.OK {
		return "ready, " + string(r.Code)
	}
	return fmt.Sprintf("not ready (%s): %s", r.Code, r.Reason)
}

// classifyElector derives an elector's readiness. The given outage must be based only on the elector's own requests,
// because the bucket may refuse writes to the elector's lock while accepting other writes.
func classifyElector(isLeader bool, held error, unavailable instrumented.Outage) electorReadiness {
	r := electorReadiness{IsLeader: isLeader}
	switch {
	case unavailable.Lasts():
		r.Code, r.Reason = ElectorStorageAway, unavailable.Describe()
	case errors.As(held, new(*bootstrap.Error)):
		r.Code, r.Reason = ElectorOriginRefused, held.Error()
	case held != nil:
		r.Code, r.Reason = ElectorHeldUp, held.Error()
	case isLeader:
		r.OK, r.Code = true, ElectorInOffice
	default:
		r.OK, r.Code = true, ElectorStandingBy
	}
	return r
}

func (e *electorServer) readiness() electorReadiness {
	if e.proc.source != nil {
		if err := e.proc.source.CheckExpiry(); err != nil {
			return electorReadiness{Code: ElectorExpired, Reason: err.Error(), IsLeader: e.IsLeader()}
		}
	}
	r := classifyElector(e.IsLeader(), e.Blocked(), e.reach.Away())
	r.Reason = advice.Fixed(e.proc.ClusterFlags()...).Relayed(r.Reason)
	return r
}
