// Package manifest reads all fields of a stored Kubernetes object, to show how it has changed, or to hand it to kubectl.
// It links Kubernetes' API types, which are large, so only netsyctl may import it.
package manifest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	networkingv1 "k8s.io/api/networking/v1"
	nodev1 "k8s.io/api/node/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	resourcev1 "k8s.io/api/resource/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/netsy-io/netsy/internal/kv/kube"
)

// stableKinds has the stable versions of the groups that kube-apiserver stores as protobuf.
var stableKinds = sync.OnceValues(func() (*runtime.Scheme, error) {
	groups := runtime.NewSchemeBuilder(
		admissionregistrationv1.AddToScheme,
		appsv1.AddToScheme,
		autoscalingv1.AddToScheme,
		autoscalingv2.AddToScheme,
		batchv1.AddToScheme,
		certificatesv1.AddToScheme,
		coordinationv1.AddToScheme,
		corev1.AddToScheme,
		discoveryv1.AddToScheme,
		flowcontrolv1.AddToScheme,
		networkingv1.AddToScheme,
		nodev1.AddToScheme,
		policyv1.AddToScheme,
		rbacv1.AddToScheme,
		resourcev1.AddToScheme,
		schedulingv1.AddToScheme,
		storagev1.AddToScheme,
	)
	scheme := runtime.NewScheme()
	return scheme, groups.AddToScheme(scheme)
})

// Object is an object as encoding/json decodes it, with numbers as json.Number.
type Object = map[string]any

// Decode reads an object that is stored as protobuf, JSON or CBOR.
func Decode(value []byte) (o Object, _ error) {
	text, err := JSON(value)
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&o)
	return o, err
}

// JSON returns a stored object as JSON.
func JSON(value []byte) ([]byte, error) {
	switch kube.EncodingOf(value) {
	case kube.Encrypted:
		return nil, errors.New("kube-apiserver has encrypted it")
	case kube.Protobuf:
		return protobufAsJSON(value)
	}
	if text := kube.AsJSON(value); text != nil {
		return text, nil
	}
	return nil, errors.New("it is not one of Kubernetes' objects")
}

func protobufAsJSON(value []byte) ([]byte, error) {
	scheme, err := stableKinds()
	if err != nil {
		return nil, err
	}
	var envelope runtime.Unknown
	if err := envelope.Unmarshal(value[len("k8s\x00"):]); err != nil {
		return nil, fmt.Errorf("its envelope is malformed: %w", err)
	}
	typed, err := scheme.New(envelope.GroupVersionKind())
	message, ok := typed.(interface{ Unmarshal([]byte) error })
	if err != nil || !ok {
		return nil, fmt.Errorf("netsyctl has no schema for %q of %q", envelope.Kind, envelope.APIVersion)
	}
	if err := message.Unmarshal(envelope.Raw); err != nil {
		return nil, fmt.Errorf("it is a malformed %s: %w", envelope.Kind, err)
	}
	typed.GetObjectKind().SetGroupVersionKind(envelope.GroupVersionKind())
	return json.Marshal(typed)
}
