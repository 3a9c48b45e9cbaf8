package undo

import (
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
)

// stored encodes an object as protobuf, given the fields of its metadata after the UID, and its other fields.
func stored(apiVersion, kind string, metadata []byte, fields ...[]byte) string {
	object := append(kubetest.Field(1, kubetest.Field(5, "uid"), metadata), slices.Concat(fields...)...)
	return "k8s\x00" + string(kubetest.Field(1, kubetest.Field(1, apiVersion), kubetest.Field(2, kind))) + string(kubetest.Field(2, object))
}

// A take-back must keep an object that was edited since it was written. So must a deletion, if it was edited since the plan.
func TestOnlyAStatusIsNoEdit(t *testing.T) {
	field := kubetest.Field[string]
	entry := func(key, value string) string { return string(field(1, key)) + string(field(2, value)) }
	var (
		spec, otherSpec = field(2, "a"), field(2, "b")
		third           = field(3, "x") // the status, in the kinds that have one
		label           = field(11, entry("team", "shop"))
		annotation      = field(12, entry("note", "keep"))
		rollout         = field(12, entry("deployment.kubernetes.io/revision", "2"))
		owner           = field(13, string(field(4, "owner")))
		manager         = field(17, string(field(1, "controller")))

		service    = stored("v1", "Service", nil, spec)
		deployment = stored("apps/v1", "Deployment", nil, spec)
		volume     = func(policy string, status []byte) string {
			return stored("v1", "PersistentVolume", nil, kubetest.Field(2, field(5, policy), field(6, "class")), status)
		}
		lamp = func(metadata, rest string) string {
			return `{"apiVersion": "x.io/v1", "kind": "Lamp", "metadata": {"uid": "uid"` + metadata + `}` + rest + `}`
		}
	)
	for name, c := range map[string]struct {
		key, written, now string
		isEdit            bool
	}{
		"a status":            {"services/specs", service, stored("v1", "Service", manager, spec, third), false},
		"a compressed status": {"services/specs", service, kubetest.Compress(stored("v1", "Service", nil, spec, third)), false},
		"a rollout's number":  {"deployments", deployment, stored("apps/v1", "Deployment", rollout, spec, third), false},
		"an adoption":         {"replicasets", stored("apps/v1", "ReplicaSet", nil, spec), stored("apps/v1", "ReplicaSet", owner, spec), false},
		"a retained volume":   {"persistentvolumes", string(kube.Retained([]byte(volume("Delete", nil)))), volume("Retain", third), false},
		"a status in JSON":    {"x.io/lamps", lamp("", ""), lamp(`, "managedFields": [{}]`, `, "status": {"on": true}`), false},

		"a spec without a generation": {"services/specs", service, stored("v1", "Service", nil, otherSpec), true},
		"a label":                     {"deployments", deployment, stored("apps/v1", "Deployment", label, spec), true},
		"an annotation":               {"deployments", deployment, stored("apps/v1", "Deployment", annotation, spec), true},
		"an owner":                    {"services/specs", service, stored("v1", "Service", owner, spec), true},
		"a field of a later release":  {"services/specs", service, stored("v1", "Service", nil, spec, field(9, "x")), true},
		"a pull secret":               {"serviceaccounts", stored("v1", "ServiceAccount", nil), stored("v1", "ServiceAccount", nil, third), true},
		"a kind without a schema":     {"jobs", stored("v9", "Job", nil), stored("v9", "Job", nil, third), true},
		"another object":              {"x.io/lamps", lamp("", ""), lamp(`, "uid": "other"`, ""), true},
		"a label in JSON":             {"x.io/lamps", lamp("", ""), lamp(`, "labels": {"a": "b"}`, ""), true},
		"a large number in JSON":      {"x.io/lamps", lamp("", `, "n": 9007199254740992`), lamp("", `, "n": 9007199254740993`), true},
		"an encrypted object":         {"secrets", "k8s:enc:a", "k8s:enc:b", true},
		"a value that is no object":   {"secrets", "a", "a", true},
	} {
		key := "/registry/" + c.key + "/n/a"
		if c.key == "persistentvolumes" { // they have no namespace
			key = "/registry/persistentvolumes/a"
		}
		written := contentOf(factsOf(key, []byte(c.written), 0), []byte(c.written))
		now, present := factsOf(key, []byte(c.now), 0), &mvccpb.KeyValue{Value: []byte(c.now), ModRevision: 6}
		testutil.Equal(t, name+": the write stands", ownWrite{last: 5, content: written}.stands(now, present), !c.isEdit)
		testutil.Equal(t, name+": the deletion is repeated", (&Step{Action: Delete, content: written}).stillApplies(now, present), !c.isEdit)
	}
}

func TestWriteStands(t *testing.T) {
	put, deletion := ownWrite{last: 5}, ownWrite{last: 5, deleted: true}
	exists, same := facts{exists: true}, &mvccpb.KeyValue{ModRevision: 5}
	testutil.Equal(t, "a put, of a key that still has its revision", put.stands(exists, same), true)
	testutil.Equal(t, "a put, of a key that is gone", put.stands(facts{}, nil), false)
	testutil.Equal(t, "a deletion, of a key that is gone", deletion.stands(facts{}, nil), true)
	testutil.Equal(t, "a deletion, of a key that is back", deletion.stands(exists, &mvccpb.KeyValue{ModRevision: 6}), false)
}
