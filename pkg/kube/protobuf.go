package kube

import (
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers from Kubernetes' generated.proto files, which never change once they are released.
const (
	unknownTypeMeta, unknownRaw = 1, 2 // runtime.Unknown, the envelope
	typeAPIVersion, typeKind    = 1, 2 // runtime.TypeMeta

	fieldMetadata, fieldSpec, fieldStatus = 1, 2, 3 // of every object
	fieldData                             = 2       // of a ConfigMap and of a Secret

	metaUID, metaDeletionTimestamp, metaOwners, metaManagedFields = 5, 9, 13, 17  // ObjectMeta
	metaGeneration, metaLabels, metaAnnotations, metaFinalizers   = 7, 11, 12, 14 // ObjectMeta
	ownerKind, ownerName, ownerUID, ownerController               = 1, 3, 4, 6    // OwnerReference
	managedManager, managedOperation                              = 1, 2          // ManagedFieldsEntry
	managedTime, managedSubresource                               = 4, 8          // ManagedFieldsEntry
	timeSeconds                                                   = 1             // Time
	entryKey, entryValue                                          = 1, 2          // of a map

	servicePorts, serviceClusterIP, serviceHealthNodePort, serviceClusterIPs = 1, 3, 12, 18 // ServiceSpec
	allocationRange, allocationData                                          = 2, 3         // RangeAllocation
	portNodePort                                                             = 5            // ServicePort
	claimVolumeName                                                          = 3            // PersistentVolumeClaimSpec
	jobTTL, jobConditions                                                    = 8, 1         // JobSpec, JobStatus
	conditionType, conditionStatus, conditionTransition                      = 1, 2, 4      // JobCondition
	leaseDurationSeconds                                                     = 2            // LeaseSpec
	volumeReclaimPolicy                                                      = 5            // PersistentVolumeSpec
	volumeClaimRef, referenceUID                                             = 4, 4         // PersistentVolumeSpec, ObjectReference
)

// message is an encoded protobuf message. Parsing stops silently at the first malformed field.
type message []byte

// all yields the content of each occurrence of a field: the bytes of a string or message, or the encoding of a number.
func (m message) all(field protowire.Number) iter.Seq[message] {
	return func(yield func(message) bool) {
		for rest := m; len(rest) > 0; {
			num, typ, n := protowire.ConsumeTag(rest)
			if n < 0 || typ == protowire.StartGroupType {
				return
			}
			rest = rest[n:]
			if n = protowire.ConsumeFieldValue(num, typ, rest); n < 0 {
				return
			}
			content := rest[:n]
			if typ == protowire.BytesType {
				content, _ = protowire.ConsumeBytes(content)
			}
			rest = rest[n:]
			if num == field && !yield(content) {
				return
			}
		}
	}
}

// field returns the content of a field's first occurrence, or nil.
func (m message) field(num protowire.Number) message {
	for content := range m.all(num) {
		return content
	}
	return nil
}

func (m message) text(num protowire.Number) string { return string(m.field(num)) }

func (m message) number(num protowire.Number) int64 {
	v, _ := protowire.ConsumeVarint(m.field(num)) // 0 if the field is absent
	return int64(v)
}

// lookup returns a function that reads the entries of a map field.
func (m message) lookup(field protowire.Number) func(key string) string {
	return func(key string) string {
		for entry := range m.all(field) {
			if string(entry.field(entryKey)) == key {
				return entry.text(entryValue)
			}
		}
		return ""
	}
}

// envelope returns the outer message of a value whose encoding is Protobuf.
func envelope(value []byte) message { return Decompress(value)[len(protobufMagic):] }

// body returns the object inside a value's envelope.
func body(value []byte) message { return envelope(value).field(unknownRaw) }

func (o *Object) readProtobuf(value []byte) {
	typeMeta := envelope(value).field(unknownTypeMeta)
	o.APIVersion, o.Kind = typeMeta.text(typeAPIVersion), typeMeta.text(typeKind)
	meta := body(value).field(fieldMetadata)
	o.UID, o.Deleting = meta.text(metaUID), len(meta.field(metaDeletionTimestamp)) > 0
	o.Generation = meta.number(metaGeneration)
	for name := range meta.all(metaFinalizers) {
		o.Finalizers = append(o.Finalizers, string(name))
	}
	annotation := meta.lookup(metaAnnotations)
	o.Account, o.Helm = annotation(accountAnnotation), helmOf(meta.lookup(metaLabels), annotation)
	for m := range meta.all(metaOwners) {
		o.Owners = append(o.Owners, Owner{m.text(ownerKind), m.text(ownerName), m.text(ownerUID), m.number(ownerController) != 0})
	}
	for m := range meta.all(metaManagedFields) {
		o.managers = append(o.managers, manager{
			name: m.text(managedManager), operation: m.text(managedOperation), subresource: m.text(managedSubresource),
			time: m.field(managedTime).number(timeSeconds),
		})
	}
}
