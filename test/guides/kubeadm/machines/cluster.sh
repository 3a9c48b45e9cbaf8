# Functions for tests that need more than the page's control planes.

# start_s3 serves s3://my-bucket from ./s3, and sets the variables for it. Each machine gets the credentials.
start_s3() {
  local credentials=/etc/kubernetes/pki/etcd/bucket-credentials
  mkdir -p s3/my-bucket
  versitygw --quiet --port 10.0.0.10:7070 --access test-key --secret test-secret posix "$PWD/s3" > logs/s3.log 2>&1 &
  printf '[default]\naws_access_key_id = test-key\naws_secret_access_key = test-secret\n' > credentials
  everywhere "install -D -m 0600 $work/credentials $credentials"
  s3=(AWS_ENDPOINT_URL=http://10.0.0.10:7070 AWS_REGION=us-east-1 "AWS_SHARED_CREDENTIALS_FILE=$credentials")
  export "${s3[@]}"
}

# start_kubernetes [FIELDS] makes cp-1 the control plane, and lets all machines run pods. FIELDS are added to the
# ClusterConfiguration.
start_kubernetes() {
  cat > kubeadm.yaml << END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.21}
nodeRegistration: {taints: []}
skipPhases: [addon/kube-proxy]
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version -o short)
${1-}
END
  everywhere 'mkdir -p /etc/kubernetes/manifests' # or a worker's kubelet complains every second, which hides its real errors
  OTHERS='' kubeadm init --config kubeadm.yaml > /dev/null # the others need no control plane's images
  kubeadm join 10.0.0.21:6443 --token … --discovery-token-ca-cert-hash … > /dev/null
  export KUBECONFIG=/etc/kubernetes/admin.conf
  pod_network
}

# pod_network gives the pods of cp-N the addresses 10.244.N.0/24, Services and DNS. It needs at least two machines.
pod_network() {
  local n
  kubectl -n kube-system create configmap coredns --from-file "$MACHINES/Corefile" --dry-run=client -o yaml |
    kubectl replace -f -
  cp /etc/kubernetes/admin.conf "$work/proxy.conf"
  ip route add 10.96.0.0/12 dev cp-2 src 10.0.0.21 # any route will do, because kube-proxy's rules change the destination
  for n in $OTHERS; do ip route add "10.244.$n.0/24" via "10.0.0.2$n"; done
  for n in 1 $OTHERS; do
    on "cp-$n" "mkdir -p /etc/cni/net.d; sed s/MACHINE/$n/ $MACHINES/pods.conflist > /etc/cni/net.d/pods.conflist"
    # In its privileged pod, kube-proxy could change the host's kernel.
    enter "cp-$n" kube-proxy --kubeconfig "$work/proxy.conf" --cluster-cidr 10.244.0.0/16 --conntrack-max-per-core 0 \
      > "$work/logs/kube-proxy-$n.log" 2>&1 &
  done
  await kubectl wait --for=condition=Ready nodes --all
  await kubectl -n kube-system rollout status deployment/coredns --timeout=30s
}
