package quota

import "github.com/netsy-io/netsy/pkg/netsypb/peerpb"

// Message is u for other processes; nil: there is no quota.
func (u Use) Message() *peerpb.QuotaUse {
	if u.Limit == 0 {
		return nil
	}
	return &peerpb.QuotaUse{InUse: u.InUse, Limit: u.Limit, Wanted: u.Wanted}
}

// Of returns what a message says.
func Of(m *peerpb.QuotaUse) Use {
	return Use{InUse: m.GetInUse(), Limit: m.GetLimit(), Wanted: m.GetWanted()}
}
