# An upgrade writes the manifest anew, from kubeadm's stored configuration. It must keep Netsy.
kubectl -n kube-system get configmap kubeadm-config -o yaml | sed 's/imageTag: .*/imageTag: v1.2.4/' | kubectl replace -f -
kubeadm upgrade apply "$(kubeadm version -o short)" --yes
for line in "image: $ETCD_IMAGE:v1.2.4" data-dir=/var/lib/netsy NETSY_BUCKET; do
  grep -F "$line" /etc/kubernetes/manifests/etcd.yaml
done
judge_switch upgrade
await three_voters

# The page's rollback. cp-1 comes last, because it sees the processes of all machines.
for i in 3 2 1; do
  on cp-$i 'mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/etcd-netsy.yaml
    while pgrep -x etcd > /dev/null; do sleep 0.1; done
    mv /var/lib/etcd /var/lib/etcd.fenced'
done
netsyctl export etcd --keep-revisions --out netsy.db --etcd-data-dir /var/lib/etcd "${bucket[@]}"
restore_as_printed cp-{1,2,3}
for i in 1 2 3; do on cp-$i 'mv /etc/kubernetes/etcd-before.yaml /etc/kubernetes/manifests/etcd.yaml'; done
judge_switch back-to-etcd
all_ready
