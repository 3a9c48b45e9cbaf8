package chart

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
)

func TestBackup(t *testing.T) {
	const name, url = "prod-netsy-backup", "s3://copy/prod?region=eu-west-1&profile=backup"
	if _, there := mustRender(t, values(t, chartDir+"/ci/s3-irsa.yaml"))["Deployment/"+name]; there {
		t.Error("there is a copier without a second bucket")
	}
	objs := mustRender(t, values(t, chartDir+"/ci/s3-irsa.yaml",
		`{backup: {bucket: "`+url+`", awsCredentialsSecret: keys}, networkPolicy: {enabled: true}}`))
	pod := get[appsv1.Deployment](t, objs, "Deployment/"+name).Spec.Template.Spec
	copier := pod.Containers[0]
	if !slices.Contains(copier.Args, "--backup-only") || !slices.Contains(copier.Env, corev1.EnvVar{Name: "NETSY_BACKUP_BUCKET", Value: url}) {
		t.Errorf("the copier runs with %v and %v", copier.Args, copier.Env)
	}
	for _, mount := range copier.VolumeMounts {
		if !slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name }) {
			t.Errorf("there is no volume %s", mount.Name)
		}
	}
	get[corev1.ServiceAccount](t, objs, "ServiceAccount/"+pod.ServiceAccountName)
	get[networkingv1.NetworkPolicy](t, objs, "NetworkPolicy/"+name)
}
