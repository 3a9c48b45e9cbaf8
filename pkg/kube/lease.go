package kube

import (
	"bytes"
	"encoding/json"
	"time"
)

// endpointLease is for how long kube-apiserver announces its address. No flag changes it.
const endpointLease = 15 * time.Second

// LeaseDuration returns for how long a Lease object, or a kube-apiserver's endpoint lease, is valid after a renewal. It
// returns 0 for any other key, and for a Lease that names no duration or isn't plain protobuf or JSON. All writes wait
// while the Primary calls this, so it must not inflate or convert what a client sends.
func LeaseDuration(key, value []byte) time.Duration {
	if !IsLease(key) {
		return 0
	}
	if k, _ := ParseKey(string(key)); k.Resource == "masterleases" {
		return endpointLease
	}
	return time.Duration(leaseSeconds(value)) * time.Second
}

func leaseSeconds(value []byte) int32 {
	if bytes.HasPrefix(value, protobufMagic) {
		return int32(body(value).field(fieldSpec).number(leaseDurationSeconds))
	}
	var doc struct {
		Spec struct{ LeaseDurationSeconds int32 }
	}
	_ = json.Unmarshal(value, &doc) // any other encoding leaves 0
	return doc.Spec.LeaseDurationSeconds
}
