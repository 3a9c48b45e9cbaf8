# kubeadm's stored configuration must give Netsy's manifest.
printf 'apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint: {advertiseAddress: 10.0.0.21}\n---\n' > stored.yaml
kubectl -n kube-system get configmap kubeadm-config -o jsonpath='{.data.ClusterConfiguration}' >> stored.yaml
mkdir generated
unshare --mount sh -ec 'mount --bind generated /etc/kubernetes/manifests; kubeadm init phase etcd local --config stored.yaml'
for line in "image: $ETCD_IMAGE:v1.2.3" data-dir=/var/lib/netsy NETSY_BUCKET; do grep -F "$line" generated/etcd.yaml; done

# The page's rollback. cp-1 comes last, because it sees the processes of all machines.
for i in 3 2 1; do
  on cp-$i 'mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/etcd-netsy.yaml
    while pgrep -x etcd > /dev/null; do sleep 0.1; done
    mv /var/lib/etcd /var/lib/etcd.fenced'
done
netsyctl export etcd --out netsy.db --bucket s3://my-bucket/prod
restore_as_printed cp-{1,2,3}
for i in 1 2 3; do on cp-$i 'mv /etc/kubernetes/etcd-before.yaml /etc/kubernetes/manifests/etcd.yaml'; done
judge_switch back-to-etcd
all_ready
