# The Primary's machine is deleted with its disk, and another is reset. The one that is left has every write.
etcd_at() { etcdctl --endpoints "https://10.0.0.2$1:2379" --dial-timeout 20s --command-timeout 20s "${@:2}"; }
id_of() { etcd_at 1 member list | grep ", $1," | cut -d, -f1; }
members() { etcd_at 1 member list | cut -d, -f3 | paste -sd '' | grep -x " $1"; }
# A write that returns an error may have succeeded.
write() { kubectl --server "https://10.0.0.2$1:6443" create configmap "$2" || kubectl get configmap "$2"; }

await kubectl -n kube-system wait --for=condition=Ready --timeout=1s pod/etcd-cp-1 pod/etcd-cp-2 pod/etcd-cp-3
kubectl -n kube-system get pods -l component=etcd
grep -q event=setting_replaced /var/log/pods/kube-system_etcd-cp-1_*/etcd/*.log


# A client needs a certificate, and a reader of the bucket the master key.
if env -u ETCDCTL_CERT -u ETCDCTL_KEY etcdctl --endpoints https://127.0.0.1:2379 get a; then exit 1; fi
{ netsyctl du --bucket s3://my-bucket/prod 2>&1 || :; } | grep 'master key'

await etcdctl --endpoints https://10.0.0.21:2379,https://10.0.0.22:2379,https://10.0.0.23:2379 move-leader "$(id_of cp-2)"
for n in 1 2 3; do await write $n "through-cp-$n"; done
kill -9 "$(cat "$work/cp-2.pid")" # its processes and its file systems end with its first process
await write 3 after-the-deletion
await kubectl delete node cp-2 --ignore-not-found

enter cp-3 kubeadm reset --force 2>&1 | tee "$work/reset.log"
if grep -i 'failed to remove etcd member' "$work/reset.log"; then exit 1; fi
[ -z "$(id_of cp-3)" ]
if enter cp-3 ls -A /var/lib/etcd | grep .; then left=yes; fi # a later join would refuse the machine
await write 1 after-the-reset
kubectl get configmaps through-cp-{1,2,3} after-the-deletion after-the-reset

# Nobody removes the deleted machine's member.
await members cp-1
[ -z "${left:-}" ]
