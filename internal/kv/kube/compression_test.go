package kube_test

import (
	"reflect"
	"testing"

	"github.com/netsy-io/netsy/internal/kv/kube"
	"github.com/netsy-io/netsy/internal/kv/kube/kubetest"
)

func TestCompressed(t *testing.T) {
	read := func(text string) []any {
		value := []byte(text)
		o, _ := kube.ParseObject(value)
		k, _ := kube.Recognize("/one/pods/shop/p", value)
		return []any{
			o, k, kube.Deleting(value), kube.AsJSON(value), kube.WithoutOwners(value),
			kube.Reclaimed(value), kube.Retained(value), kube.Wrote(nil, value),
		}
	}
	const volume = `{"apiVersion":"v1","kind":"PersistentVolume","spec":{"persistentVolumeReclaimPolicy":"Delete"}}`
	for _, value := range []string{pod.Protobuf(), pod.JSON(), podCBOR, volume} {
		for _, frame := range []string{"\x00k8s\x00" + value, kubetest.Compress(value)} {
			if got, want := read(frame), read(value); !reflect.DeepEqual(got, want) {
				t.Errorf("%q: %v, want %v", frame, got, want)
			}
		}
	}
	frame := kubetest.Compress(volume)
	if !kube.Reclaimed([]byte(frame)) || kube.Reclaimed(kube.Retained([]byte(frame))) {
		t.Error("the reclaim policy is not read, or not replaced")
	}
	for name, malformed := range map[string]string{
		"cut short": frame[:len(frame)/2], "wrong length": frame[:5] + "\x03" + frame[6:],
		"unknown algorithm": "\x00k8s\x02" + frame[5:], "nested": kubetest.Compress(frame),
	} {
		if got := kube.Decompress([]byte(malformed)); string(got) != malformed {
			t.Errorf("%s: %q", name, got)
		}
	}
}
