# A static pod that copies kubeadm's stacked etcd into a bucket: see docs/from-etcd/kubeadm.md#follow-etcd.
# Set the image and the bucket, and save it in /etc/kubernetes/manifests on each control plane.
apiVersion: v1
kind: Pod
metadata:
  name: netsy-follower
  namespace: kube-system
  labels: {component: netsy-follower}
spec:
  hostNetwork: true
  restartPolicy: Always # it exits with 0 after SIGTERM, as at a reboot
  containers:
    - name: follower
      image: registry.example.com/netsy/etcd:v1.2.3
      command:
        - netsy-compactor
        - --bucket=s3://my-bucket/etcd
        - --encryption-key=/etc/kubernetes/pki/etcd/netsy-master.key # from netsyctl encryption generate
        - --follow-etcd=https://127.0.0.1:2379
        - --cacert=/etc/kubernetes/pki/etcd/ca.crt
        - --cert=/etc/kubernetes/pki/etcd/healthcheck-client.crt
        - --key=/etc/kubernetes/pki/etcd/healthcheck-client.key
      # Without an instance role:
      # env: [{name: AWS_SHARED_CREDENTIALS_FILE, value: /etc/kubernetes/pki/etcd/bucket-credentials}]
      ports:
        - {name: health, containerPort: 8083}
      readinessProbe:
        httpGet: {path: /readyz, port: health}
      resources:
        requests: {cpu: 50m, memory: 512Mi} # enough for 1.5 GB in etcd
      securityContext:
        runAsUser: 0 # only root can read kubeadm's keys
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
        readOnlyRootFilesystem: true
        seccompProfile: {type: RuntimeDefault}
      volumeMounts:
        - {name: certificates, mountPath: /etc/kubernetes/pki/etcd, readOnly: true}
        - {name: snapshots, mountPath: /tmp}
  volumes:
    - name: certificates
      hostPath: {path: /etc/kubernetes/pki/etcd, type: Directory}
    - name: snapshots
      emptyDir: {}
