# Starts a control plane with kubeadm's own etcd and some data.
cat > old.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.21}
nodeRegistration: {name: cp-1}
END
cp old.yaml init.yaml
printf -- '---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: %s\n' "$(kubeadm version -o short)" >> old.yaml
for phase in 'certs all' 'kubeconfig all' 'etcd local' 'control-plane apiserver'; do
  kubeadm init phase $phase --config old.yaml
done

# static_pod NAME: stands in for the kubelet, and runs a manifest's command while the manifest exists.
static_pod() {
  local manifest=/etc/kubernetes/manifests/$1.yaml
  while sleep 0.2; do
    [ -s $manifest ] || continue
    mapfile -t command < <(sed -n '/^  - command:$/,/^    [a-z]/s/^    - //p' $manifest)
    "${command[@]}" &
    while [ -e $manifest ]; do sleep 0.2; done
    kill $!
    wait $! || true
  done
}
for pod in etcd kube-apiserver; do static_pod $pod > logs/$pod.log 2>&1 & done
systemctl() { start_nodes; }

export KUBECONFIG=/etc/kubernetes/super-admin.conf
until kubectl get --raw /readyz > /dev/null 2>&1; do sleep 1; done
kubeadm init phase upload-config kubeadm --config old.yaml --kubeconfig $KUBECONFIG
kubectl create secret generic moved --from-literal=a=1
kubectl get secret moved -o yaml > moved.yaml
