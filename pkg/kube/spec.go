package kube

import (
	"fmt"
	"slices"
	"time"
)

// ServiceAddresses returns the cluster IPs and node ports allocated to a Service, as "address 10.96.0.7" and "node port
// 30080".
func ServiceAddresses(value []byte) (all []string) {
	ips, ports := serviceAddresses(value)
	for _, ip := range ips {
		all = append(all, "address "+ip)
	}
	for _, port := range ports {
		all = append(all, fmt.Sprintf("node port %d", port))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// NodePorts returns the node ports of a Service.
func NodePorts(value []byte) []int {
	_, ports := serviceAddresses(value)
	slices.Sort(ports)
	return slices.Compact(ports)
}

func serviceAddresses(value []byte) (ips []string, ports []int) {
	type port struct{ NodePort int64 }
	var doc struct {
		Spec struct {
			ClusterIP           string
			ClusterIPs          []string
			HealthCheckNodePort int64
			Ports               []port
		}
	}
	spec := &doc.Spec
	if EncodingOf(value) == Protobuf {
		m := body(value).field(fieldSpec)
		spec.ClusterIP, spec.HealthCheckNodePort = m.text(serviceClusterIP), m.number(serviceHealthNodePort)
		for ip := range m.all(serviceClusterIPs) {
			spec.ClusterIPs = append(spec.ClusterIPs, string(ip))
		}
		for p := range m.all(servicePorts) {
			spec.Ports = append(spec.Ports, port{p.number(portNodePort)})
		}
	} else {
		decodeJSON(value, &doc)
	}
	for _, ip := range append(spec.ClusterIPs, spec.ClusterIP) {
		if ip != "" && ip != "None" {
			ips = append(ips, ip)
		}
	}
	for _, p := range append(spec.Ports, port{spec.HealthCheckNodePort}) {
		if p.NodePort != 0 {
			ports = append(ports, int(p.NodePort))
		}
	}
	return ips, ports
}

// ClaimedVolume returns the name of the PersistentVolume to which a PersistentVolumeClaim is bound, or "".
func ClaimedVolume(value []byte) string {
	if EncodingOf(value) == Protobuf {
		return body(value).field(fieldSpec).text(claimVolumeName)
	}
	var doc struct{ Spec struct{ VolumeName string } }
	decodeJSON(value, &doc)
	return doc.Spec.VolumeName
}

// VolumeClaimant returns the UID of the claim for which a PersistentVolume is reserved, or "".
func VolumeClaimant(value []byte) string {
	if EncodingOf(value) == Protobuf {
		return body(value).field(fieldSpec).field(volumeClaimRef).text(referenceUID)
	}
	var doc struct {
		Spec struct{ ClaimRef struct{ UID string } }
	}
	decodeJSON(value, &doc)
	return doc.Spec.ClaimRef.UID
}

// Reclaimed reports whether Kubernetes deletes or wipes a PersistentVolume's disk once its claim is gone.
func Reclaimed(value []byte) bool {
	var doc struct {
		Spec struct{ PersistentVolumeReclaimPolicy string }
	}
	policy := &doc.Spec.PersistentVolumeReclaimPolicy
	if EncodingOf(value) == Protobuf {
		*policy = body(value).field(fieldSpec).text(volumeReclaimPolicy)
	} else {
		decodeJSON(value, &doc)
	}
	return *policy == "Delete" || *policy == "Recycle"
}

// JobExpiry returns when Kubernetes deletes a finished Job because of its ttlSecondsAfterFinished, or zero if it doesn't.
func JobExpiry(value []byte) time.Time {
	type condition struct {
		Type, Status       string
		LastTransitionTime time.Time
	}
	var doc struct {
		Spec   struct{ TTLSecondsAfterFinished *int64 }
		Status struct{ Conditions []condition }
	}
	if EncodingOf(value) != Protobuf {
		decodeJSON(value, &doc)
	} else if job := body(value); job.field(fieldSpec).field(jobTTL) != nil {
		ttl := job.field(fieldSpec).number(jobTTL)
		doc.Spec.TTLSecondsAfterFinished = &ttl
		for c := range job.field(fieldStatus).all(jobConditions) {
			since := time.Unix(c.field(conditionTransition).number(timeSeconds), 0)
			doc.Status.Conditions = append(doc.Status.Conditions, condition{c.text(conditionType), c.text(conditionStatus), since})
		}
	}
	for _, c := range doc.Status.Conditions {
		if ttl := doc.Spec.TTLSecondsAfterFinished; ttl != nil && c.Status == "True" && (c.Type == "Complete" || c.Type == "Failed") {
			return c.LastTransitionTime.Add(time.Duration(*ttl) * time.Second)
		}
	}
	return time.Time{}
}

// Data returns the field "data" of a ConfigMap or a Secret that is stored as protobuf, and nil for any other value.
func Data(value []byte) map[string][]byte {
	o, _ := ParseObject(value)
	if o.Encoding != Protobuf || o.APIVersion != "v1" || (o.Kind != "ConfigMap" && o.Kind != "Secret") {
		return nil
	}
	data := map[string][]byte{}
	for entry := range body(value).all(fieldData) {
		data[entry.text(entryKey)] = entry.field(entryValue)
	}
	return data
}
