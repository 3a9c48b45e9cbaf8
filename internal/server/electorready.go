package server

import (
	"errors"
	"fmt"

	"github.com/netsy-io/netsy/internal/base/text"
	"github.com/netsy-io/netsy/internal/bucket/bootstrap"
	"github.com/netsy-io/netsy/pkg/elector"
	"github.com/netsy-io/netsy/pkg/objectstore/instrumented"
)

// ElectorCode says in one stable word how an elector is; docs/health.md lists them.
type ElectorCode string

const (
	ElectorInOffice      ElectorCode = "in_office"      // ready
	ElectorStandingBy    ElectorCode = "standing_by"    // ready: another leads, or is about to
	ElectorOriginRefused ElectorCode = "origin_refused" // the cluster can't begin because of what is in the bucket
	ElectorStorageAway   ElectorCode = "storage_away"   // object storage doesn't answer, or takes no writes
	ElectorHeldUp        ElectorCode = "held_up"        // somebody has to see to it: a damaged document, a missing permission

	ElectorExpired ElectorCode = "certificate_expired" // its certificate or the CA's has expired: it can't connect to nodes
)

var electorCodes = []ElectorCode{ElectorInOffice, ElectorStandingBy, ElectorOriginRefused, ElectorStorageAway, ElectorHeldUp, ElectorExpired}

// electorReadiness is what /readyz says of an elector.
type electorReadiness struct {
	OK       bool        `json:"ok"`
	Code     ElectorCode `json:"code"`
	Reason   string      `json:"reason"` // for people; empty if OK
	IsLeader bool        `json:"in_office"`
}

// Line is r for people.
func (r electorReadiness) Line() string {
	if r.OK {
		return "ready, " + string(r.Code)
	}
	return fmt.Sprintf("not ready (%s): %s", r.Code, r.Reason)
}

// classifyElector is the rule. away is of object storage, by this elector's own requests: its lock may be
// refused where other writes are taken.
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

func (d *process) electorReadiness(e *elector.Elector) electorReadiness {
	if d.source != nil {
		if err := d.source.CheckExpiry(); err != nil {
			return electorReadiness{Code: ElectorExpired, Reason: err.Error(), IsLeader: e.IsLeader()}
		}
	}
	r := classifyElector(e.IsLeader(), e.Blocked(), d.electorReach.Away())
	r.Reason = text.CompleteCommands(r.Reason, text.FixedFlags(d.ClusterFlags()...))
	return r
}
