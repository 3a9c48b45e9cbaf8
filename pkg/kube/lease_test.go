package kube_test

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
)

func TestLeaseDuration(t *testing.T) {
	const key = "/registry/leases/kube-system/scheduler"
	object := kubetest.Object{Kind: "Lease", Spec: kubetest.Number(2, 40)}.Protobuf()
	for name, c := range map[string]struct {
		key, value string
		want       time.Duration
	}{
		"protobuf":          {key, object, 40 * time.Second},
		"compressed":        {key, kubetest.Compress(object), 0},
		"JSON":              {key, `{"apiVersion":"coordination.k8s.io/v1","spec":{"leaseDurationSeconds":3}}`, 3 * time.Second},
		"CBOR":              {key, "\xd9\xd9\xf7\xa2\x6aapiVersion\x62v1\x64spec\xa1\x74leaseDurationSeconds\x14", 0},
		"no duration":       {key, kubetest.Object{Kind: "Lease"}.Protobuf(), 0},
		"encrypted":         {key, "k8s:enc:aescbc:v1:key:...", 0},
		"an endpoint lease": {"/registry/masterleases/192.0.2.1", "", 15 * time.Second},
		"another resource":  {"/registry/pods/leases/web", object, 0},
	} {
		if got := kube.LeaseDuration([]byte(c.key), []byte(c.value)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
