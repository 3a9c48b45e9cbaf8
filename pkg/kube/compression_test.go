package kube_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/kube"
	"github.com/netsy-io/netsy/pkg/kube/kubetest"
)

func TestCompressed(t *testing.T) {
	read := func(text string) []any {
		value := []byte(text)
		o, _ := kube.ParseObject(value)
		k, _ := kube.Recognize("/one/pods/shop/p", value)
		return []any{
			o, k, kube.Deleting(value), kube.AsJSON(value), kube.WithoutOwners(value),
			kube.Reclaimed(value), kube.Retained(value), kube.Undecodable(value),
		}
	}
	const volume = `{"apiVersion":"v1","kind":"PersistentVolume","spec":{"persistentVolumeReclaimPolicy":"Delete"}}`
	for _, value := range []string{pod.Protobuf(), pod.JSON(), podCBOR, volume} {
		for _, frame := range []string{kubetest.Frame(0, value), kubetest.Compress(value), "\x00k8s\x00" + value} {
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
		"cut short":         frame[:len(frame)/2],
		"only a header":     frame[:7],
		"wrong checksum":    frame[:5] + "crc!" + frame[9:],
		"damaged object":    kubetest.Frame(0, volume)[:9] + volume + " ",
		"wrong length":      kubetest.Frame(1, "\x03"+frame[10:]),
		"unknown algorithm": kubetest.Frame(2, frame[9:]),
		"nested":            kubetest.Compress(frame),
	} {
		if got := kube.Decompress([]byte(malformed)); string(got) != malformed {
			t.Errorf("%s: got %q, want the frame unchanged", name, got)
		}
		_, known := kube.Recognize("/one/pods/shop/p", []byte(malformed))
		if why := kube.Undecodable([]byte(malformed)); !known || !strings.Contains(why, "compressed") {
			t.Errorf("%s: recognized: %v, and it %q; want a compressed object", name, known, why)
		}
	}
}

func TestFramesThatKubernetesWrote(t *testing.T) {
	for _, name := range []string{
		"volume.stored", "volume.deflate", "claim.deflate", "terminating-claim.deflate", "widget.deflate",
	} {
		object, _, _ := strings.Cut(name, ".")
		got, want := kube.Decompress([]byte(kubetest.Sample(name))), kubetest.Sample(object+".object")
		if string(got) != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
