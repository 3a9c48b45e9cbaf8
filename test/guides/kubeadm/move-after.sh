cd - > /dev/null
trap 'echo "failed: $BASH_COMMAND"' ERR
kubectl get secret moved -o yaml | cmp - moved.yaml

# kubeadm must regenerate the page's manifest from its stored configuration.
manifest=/etc/kubernetes/manifests/kube-apiserver.yaml
grep -e --etcd- $manifest > flags
echo --- >> init.yaml
kubectl -n kube-system get configmap kubeadm-config -o jsonpath='{.data.ClusterConfiguration}' >> init.yaml
kubeadm init phase control-plane apiserver --config init.yaml
grep -e --etcd- $manifest | cmp - flags
