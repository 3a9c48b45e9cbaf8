# Checks that both control planes work, even while a Netsy node is killed and wiped.
cd "$work"
export KUBECONFIG=/etc/kubernetes/admin.conf
second() { kubectl --server https://10.0.0.22:6443 "$@"; }

# Each kubelet has registered its machine, and kubeadm has made it a control plane, whose API server has Netsy alone.
for kube in kubectl second; do
  $kube get --raw '/readyz?verbose' | grep -F '[+]etcd ok'
  $kube get nodes -l node-role.kubernetes.io/control-plane -o name | paste -sd, | grep -x node/cp-1,node/cp-2
done
[ ! -e /etc/kubernetes/manifests/etcd.yaml ]
for f in etcd/ca.crt apiserver-etcd-client.crt apiserver-etcd-client.key; do
  enter cp-2 cat /etc/kubernetes/pki/$f | cmp - /etc/kubernetes/pki/$f
done

# The controllers, both schedulers and both kubelets bring up a pod on each machine.
await kubectl -n kube-system rollout status daemonset/kube-proxy --timeout=1s
kubectl -n kube-system get pods -o wide

# Write through one API server, and watch and paginate through the other.
kubectl create namespace guide
second -n guide get configmaps --watch --output-watch-events -o 'jsonpath={.type} {.object.metadata.name}{"\n"}' > watched.log &
kubectl -n guide create configmap one --from-literal=a=1
[ "$(second -n guide get configmap one -o jsonpath='{.data.a}')" = 1 ]
kubectl -n guide patch configmap one --type=merge -p '{"data":{"a":"2"}}'
second get clusterroles --chunk-size=10 -o name | wc -l
kubectl -n guide delete configmap one
await grep '^DELETED one$' watched.log
grep ' one$' watched.log | tr '\n' ',' | grep -x 'ADDED one,MODIFIED one,DELETED one,'

# There must be no storage errors so far.
logs=$(echo /var/log/pods/kube-system_kube-apiserver-cp-1_*/kube-apiserver/*.log)
grep -q ' I[0-9]' $logs
if grep -E ' [EF][0-9]{4} ' $logs | grep -iE 'etcd|compact|storage'; then exit 1; fi

# The page's table: kubeadm refuses a certificate of another CA.
netsyctl cert ca --dir other --cluster-id other
netsyctl cert client --dir other stranger
sed -e "s,/etc/kubernetes/pki/apiserver-etcd-client,$PWD/other/client-stranger," /etc/kubernetes/kubeadm-config.yaml > wrong.yaml
command kubeadm init phase preflight --config wrong.yaml --ignore-preflight-errors=all 2>&1 | grep "ExternalEtcdVersion.*remote error: tls"

# Keep writing through both while the Primary and its disk are lost. A write that returns an error may have succeeded.
write() { "$1" -n guide create configmap "$2" || "$1" -n guide get configmap "$2"; }
writes() { for i in $(seq 10); do await write "$1" "$1-$i"; done; }
writes kubectl & one=$!
writes second & two=$!
await kubectl -n guide get configmaps kubectl-3 second-3
primary=$(netsyctl cluster show --bucket s3://my-bucket/prod | sed -n 's,^primary *\([^/ ]*\)/.*,\1,p')
kill -9 "$(cat "logs/$primary.pid")"
rm -rf "data-${primary#node-}"
wait $one
wait $two
for kube in kubectl second; do $kube -n guide get configmaps -o name | grep -cE '/(kubectl|second)-' | grep -x 20; done
