cd - > /dev/null
trap 'echo "failed: $BASH_COMMAND"' ERR
kubectl get secret moved -o yaml | cmp - moved.yaml

# What kubeadm makes of its stored configuration is the manifest that the page made.
manifest=/etc/kubernetes/manifests/kube-apiserver.yaml
grep -e --etcd- $manifest > flags
echo --- >> init.yaml
kubectl -n kube-system get configmap kubeadm-config -o jsonpath='{.data.ClusterConfiguration}' >> init.yaml
kubeadm init phase control-plane apiserver --config init.yaml
grep -e --etcd- $manifest | cmp - flags
