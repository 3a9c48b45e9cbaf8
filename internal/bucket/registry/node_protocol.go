package registry

import "github.com/netsy-io/netsy/internal/bucket/protocol"

// registeredProtocol is the stored form of a node's protocol version. It is valid only if Seq equals
// the document's seq, because earlier releases preserve the field without updating it.
type registeredProtocol struct {
	Seq     int64            `json:"seq"`
	Version protocol.Version `json:"version"`
}

// releasedFlags are the fields that releases up to 0.5.0 read and write instead of a version.
var releasedFlags = []struct {
	field   string
	feature protocol.Feature
}{
	{"leases_seq", protocol.Leases},
	{"users_seq", protocol.Users},
	{"reservations_seq", protocol.Reservations},
}

// parseProtocol returns the version of the node that wrote the given seq of a registration.
func parseProtocol(f *fields, seq int64) protocol.Version {
	v := protocol.V3
	for _, flag := range releasedFlags {
		var flagSeq int64
		f.optional(flag.field, &flagSeq)
		for (flagSeq == 0 || flagSeq != seq) && v.Can(flag.feature) {
			v--
		}
	}
	var p registeredProtocol
	f.optional("protocol", &p)
	if p.Seq != 0 && p.Seq == seq {
		return max(p.Version, protocol.V1)
	}
	return v
}

func encodeProtocol(o object, v protocol.Version, seq int64) {
	if v > protocol.V3 {
		o.set("protocol", registeredProtocol{seq, v})
	}
	for _, flag := range releasedFlags {
		if v.Can(flag.feature) {
			o.set(flag.field, seq)
		}
	}
}

// Lacking returns the ids of the nodes whose version lacks the feature. The cluster may use the
// feature if there is none.
func Lacking(nodes []Node, f protocol.Feature) (ids []string) {
	for _, n := range nodes {
		if !n.Protocol.Can(f) {
			ids = append(ids, n.NodeID)
		}
	}
	return ids
}
