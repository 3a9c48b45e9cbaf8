package chart

import (
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// TestEncryption checks that every workload is told where the master key is, and finds it there.
func TestEncryption(t *testing.T) {
	const socket = "/run/kms/plugin.sock"
	for _, c := range []struct {
		values, setting string
		holdsKey        func(corev1.PodSpec, corev1.Volume) bool
	}{
		{`{keySecret: master}`, "/etc/netsy/encryption/master.key", func(_ corev1.PodSpec, v corev1.Volume) bool {
			return v.Secret != nil && v.Secret.SecretName == "master"
		}},
		{`{keySecret: "", kms: {socket: ` + socket + `}}`, "unix://" + socket, func(_ corev1.PodSpec, v corev1.Volume) bool {
			return v.HostPath != nil && v.HostPath.Path == path.Dir(socket)
		}},
		{`{keySecret: "", kms: {socket: ` + socket + `, sidecar: {name: kms, image: plugin}}}`, "unix://" + socket, func(pod corev1.PodSpec, v corev1.Volume) bool {
			plugin := pod.InitContainers[0]
			return v.EmptyDir != nil && *plugin.RestartPolicy == corev1.ContainerRestartPolicyAlways && *plugin.SecurityContext.RunAsNonRoot &&
				reflect.DeepEqual(plugin.VolumeMounts, []corev1.VolumeMount{{Name: v.Name, MountPath: path.Dir(socket)}})
		}},
	} {
		objs := mustRender(t, values(t, chartDir+"/ci/s3-irsa.yaml", `{backup: {bucket: "s3://copy/prod"}, encryption: `+c.values+`}`))
		for _, pod := range []corev1.PodSpec{
			get[appsv1.StatefulSet](t, objs, "StatefulSet/prod-netsy").Spec.Template.Spec,
			get[appsv1.Deployment](t, objs, "Deployment/prod-netsy-elector").Spec.Template.Spec,
			get[appsv1.Deployment](t, objs, "Deployment/prod-netsy-backup").Spec.Template.Spec,
			get[batchv1.CronJob](t, objs, "CronJob/prod-netsy-compactor").Spec.JobTemplate.Spec.Template.Spec,
		} {
			netsy, dir := pod.Containers[0], path.Dir(strings.TrimPrefix(c.setting, "unix://"))
			if !slices.Contains(netsy.Env, corev1.EnvVar{Name: "NETSY_ENCRYPTION_KEY", Value: c.setting}) {
				t.Errorf("%s: %s has the variables %v", c.values, netsy.Name, netsy.Env)
			}
			i := slices.IndexFunc(netsy.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == dir })
			if i < 0 || !slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == netsy.VolumeMounts[i].Name && c.holdsKey(pod, v) }) {
				t.Errorf("%s: %s doesn't find the key in %s: %+v", c.values, netsy.Name, dir, pod)
			}
		}
	}
}
