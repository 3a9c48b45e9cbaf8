package kube_test

import (
	"encoding/hex"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/netsy-io/netsy/pkg/base/testutil"
	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
)

var pod = kubetest.Object{
	Kind: "Pod", UID: "u1", Deleting: true, Owners: []kube.Owner{{Kind: "ReplicaSet", Name: "web", UID: "u0", Controller: true}},
	Managers: []kubetest.Manager{{Name: "kubelet", Second: 1_700_000_000}},
}

// str encodes a short string as Kubernetes does in CBOR.
func str(s string) string { return string([]byte{0x40 + byte(len(s))}) + s }

var podCBOR = "\xd9\xd9\xf7\xa3" + str("kind") + str("Pod") + str("apiVersion") + str("v1") + str("metadata") + "\xa4" +
	str("uid") + str("u1") + str("deletionTimestamp") + str("2023-11-14T22:13:20Z") +
	str("ownerReferences") + "\x81\xa4" + str("kind") + str("ReplicaSet") + str("name") + str("web") + str("uid") + str("u0") + str("controller") + "\xf5" +
	str("managedFields") + "\x81\xa2" + str("manager") + str("kubelet") + str("time") + str("2023-11-14T22:13:20Z")

func TestParseObject(t *testing.T) {
	for encoding, value := range map[kube.Encoding]string{kube.Protobuf: pod.Protobuf(), kube.JSON: pod.JSON(), kube.CBOR: podCBOR} {
		o, ok := kube.ParseObject([]byte(value))
		if !ok || o.Encoding != encoding || o.Kind != "Pod" || o.UID != "u1" || !o.Deleting || !kube.Deleting([]byte(value)) ||
			!reflect.DeepEqual(o.Owners, pod.Owners) || !o.HasController() {
			t.Errorf("%s: %+v, %v", encoding, o, ok)
		}
		name, at := o.Writer(&kube.Object{})
		testutil.Equal(t, "the writer", name, "kubelet")
		testutil.Equal(t, "its time", at.Unix(), 1_700_000_000)
	}
	if o, ok := kube.ParseObject([]byte("k8s:enc:aescbc:v1:key1:...")); !ok || o.Encoding != kube.Encrypted {
		t.Errorf("encrypted: %+v", o)
	}
	for _, value := range []string{"", "text", `{"apiVersion": 1}`, "k8s\x00", "k8s\x00\xff", podCBOR[:40], `{"a": "deletionTimestamp"}`} {
		if o, ok := kube.ParseObject([]byte(value)); ok || kube.Deleting([]byte(value)) {
			t.Errorf("%q: %+v", value, o)
		}
	}
}

func TestWriterNeedsEvidence(t *testing.T) {
	parse := func(managers string) *kube.Object { // each name ends in the digit of its time
		o := kubetest.Object{Kind: "Pod"}
		for m := range strings.FieldsSeq(managers) {
			o.Managers = append(o.Managers, kubetest.Manager{Name: m[:len(m)-1], Second: int64(m[len(m)-1] - '0')})
		}
		parsed, _ := kube.ParseObject([]byte(o.Protobuf()))
		return &parsed
	}
	for name, c := range map[string]struct{ before, after, want string }{
		"created":                 {"", "a1", "a"},
		"created from a copy":     {"", "a1 z2", ""},
		"a renewed entry":         {"a1 z2", "a3 z2", "a"},
		"the first in one second": {"z1", "a1 z1", "a"},
		"the last in one second":  {"a1", "a1 z1", "z"},
		"scaled":                  {"a1", "z0 a1", "z"},
		"a removed field":         {"a1 z2", "a1 z2", ""},
		"a manager's last field":  {"a1 z2", "a1", ""},
		"an old value":            {"z2", "a1", ""},
		"the first apply":         {"", "a2 before-first-apply1", "a"},
	} {
		got, _ := parse(c.after).Writer(parse(c.before))
		testutil.Equal(t, name, got, c.want)
	}
}

// The items are examples from RFC 8949, appendix A, and Kubernetes' form of bytes.
func TestCBORAsJSON(t *testing.T) {
	for item, want := range map[string]string{
		"1903e8": "1000", "1bffffffffffffffff": "18446744073709551615", "3863": "-100", "f93e00": "1.5", "f9c400": "-4",
		"f90001": "5.960464477539063e-8", "fa47c35000": "100000", "fb3ff199999999999a": "1.1", "f4": "false", "f6": "null",
		"8301820203820405": "[1,[2,3],[4,5]]", "6449455446": `"IETF"`, "d643010203": `"AQID"`,
		"d9d9f7d643010203": `"AQID"`, "d65806c6c6c6c6c6c6": `"xsbGxsbG"`, "85d640d640d640d640d640": `["","","","",""]`,
		"c6c6c6c6c600": "", "824100c6d8ffc6d9ffffc600": "", "5f4161ff": `"a"`, "5801": "",
		"9a7fffffff": "", "ba7fffffff": "", "9bffffffffffffffff": "", "5bffffffffffffffff": "", "a10102": "", "0000": "", strings.Repeat("81", 20_000) + "00": "",
	} {
		b, _ := hex.DecodeString(item)
		if want != "" {
			want = `{"apiVersion":` + want + "}"
		}
		if got := kube.AsJSON([]byte("\xd9\xd9\xf7\xa1" + str("apiVersion") + string(b))); string(got) != want {
			t.Errorf("%.40s: %s, want %s", item, got, want)
		}
	}
}

// Kubernetes stores objects that are deeper and longer than the CBOR library's default limits.
func TestLargeCBOR(t *testing.T) {
	const deep, long = 9_999, 200_000
	fields := map[string]int{}
	for i := range long {
		fields[strconv.Itoa(i)] = i
	}
	var nested any
	for range deep {
		nested = []any{nested}
	}
	for name, v := range map[string]any{"nested": nested, "array": make([]int, long), "map": fields} {
		object := map[string]any{"apiVersion": v}
		stored, err := cbor.Marshal(object)
		want, jsonErr := json.Marshal(object)
		if err != nil || jsonErr != nil {
			t.Fatal(err, jsonErr)
		}
		if got := kube.AsJSON(append([]byte("\xd9\xd9\xf7"), stored...)); string(got) != string(want) {
			t.Errorf("%s: got %.40q, want %.40q", name, got, want)
		}
	}
}

func TestRecognize(t *testing.T) {
	widget := `{"apiVersion":"example.com/v1","kind":"Widget"}`
	for _, c := range []struct{ key, value, prefix, kind string }{
		{"/registry/events/a/b", "anything", "/registry", "events"},
		{"/app/events/a/b", "anything", "", ""},
		{"/one/example.com/widgets/shop/w", widget, "/one", "widgets.example.com"},
		{"/one/example.com/widgets/w", "k8s:enc:", "/one", "widgets.example.com"},
		{"/one/example.com/services/shop/w", widget, "/one", "services.example.com"},
		{"/one/example.com/roles/shop/w", widget, "/one", "roles.example.com"},
		{"/kubernetes.io/secrets/shop/s", "k8s:enc:", "/kubernetes.io", "secrets"},
		{"/kubernetes.io/pods/shop/p", pod.JSON(), "/kubernetes.io", "pods"},
		{"/kubernetes.io/pods/shop/p", pod.Protobuf(), "/kubernetes.io", "pods"},
	} {
		if k, ok := kube.Recognize(c.key, []byte(c.value)); k.Prefix != c.prefix || k.Kind() != c.kind || ok != (c.kind != "") {
			t.Errorf("%s: %+v, %v", c.key, k, ok)
		}
	}
}

func TestServiceAddresses(t *testing.T) {
	spec := slices.Concat(kubetest.Field(1, kubetest.Number(3, 80), kubetest.Number(5, 30080)), kubetest.Field(3, "10.0.0.7"),
		kubetest.Field(18, "10.0.0.7"), kubetest.Field(18, "fd00::7"))
	for _, value := range []string{
		kubetest.Object{Kind: "Service", Spec: spec}.Protobuf(),
		`{"apiVersion":"v1","spec":{"clusterIP":"10.0.0.7","clusterIPs":["10.0.0.7","fd00::7"],"ports":[{"nodePort":30080}]}}`,
	} {
		if got := kube.ServiceAddresses([]byte(value)); !slices.Equal(got, []string{"address 10.0.0.7", "address fd00::7", "node port 30080"}) {
			t.Errorf("%q: %q", value, got)
		}
	}
	if got := kube.ServiceAddresses([]byte(`{"spec":{"clusterIP":"None"}}`)); len(got) > 0 {
		t.Errorf("a headless Service has %q", got)
	}
}

func FuzzObject(f *testing.F) {
	for _, value := range []string{pod.Protobuf(), pod.JSON(), podCBOR, kubetest.Compress(pod.Protobuf())} {
		f.Add("/one/example.com/widgets/shop/w", []byte(value))
	}
	f.Fuzz(func(t *testing.T, key string, value []byte) {
		if o, _ := kube.ParseObject(kube.WithoutOwners(value)); len(o.Owners) > 0 {
			t.Errorf("owners are left: %+v", o)
		}
		kube.ReservePorts(value, kube.NodePorts(value))
		if ref, ok := kube.ParseRef(key); ok {
			ref.Is(string(value))
		}
		if k, ok := kube.Recognize(key, value); ok {
			if again, _ := kube.ParseKeyUnder(k.Prefix, key); again != k {
				t.Errorf("%+v, and under its own prefix %+v", k, again)
			}
		}
		kube.ParseObject(value)
		kube.Deleting(value)
		kube.Content(value, true)
		kube.Data(value)
		kube.JobExpiry(value)
		kube.Reclaimed(kube.Retained(value))
		kube.ServiceAddresses(value)
		kube.ClaimedVolume(value)
		kube.VolumeClaimant(value)
	})
}
