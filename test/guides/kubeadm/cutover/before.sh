# Three control planes with kubeadm's own etcd.
start_s3
etcd_image
netsy_image etcd "$ETCD_IMAGE":v1.2.{3,4}
kubeadm init --kubernetes-version "$(kubeadm version -o short)" --node-name cp-1 --apiserver-advertise-address 10.0.0.21 \
  --control-plane-endpoint k8s.example.com:6443 --upload-certs
# The witness watches through cp-2, whose kube-apiserver must therefore outlast the rollback. The others keep kubeadm's
# liveness probe, which ends them after 80 s without a store.
everywhere 'mkdir /etc/kubernetes/patches'
enter cp-2 tee /etc/kubernetes/patches/kube-apiserver.yaml << END
spec: {containers: [{name: kube-apiserver, livenessProbe: {failureThreshold: 60}}]}
END
kubeadm join k8s.example.com:6443 --patches /etc/kubernetes/patches \
  --control-plane --certificate-key … --token … --discovery-token-ca-cert-hash …
export KUBECONFIG=/etc/kubernetes/admin.conf
all_ready() { await kubectl -n kube-system wait --for=condition=Ready --timeout=20s pod/{etcd,kube-apiserver}-cp-{1,2,3}; }
three_voters() { jq -e '.durability.voters | length == 3' "$work/s3/my-bucket/etcd/cluster.json"; }
all_ready

# The follower runs on one machine, so that no other can cover for it.
key=/etc/kubernetes/pki/etcd/netsy-master.key
bucket=(--bucket s3://my-bucket/etcd --encryption-key "$key")
netsyctl encryption generate master.key
everywhere "install -m 0600 $work/master.key $key"
kubectl set env --local -f "$SOURCE/deploy/kubeadm/netsy-follower.yaml" -o yaml "${s3[@]}" > netsy-follower.yaml
enter cp-3 cp "$work/netsy-follower.yaml" /etc/kubernetes/manifests

in_backup() { command netsyctl history "configmap/$1" --namespace default "${bucket[@]}" | grep created; }
backs_up() {
  await sh -c "kubectl create configmap $1 || kubectl get configmap $1"
  await in_backup "$1"
  echo "the follower works $1"
}
backs_up at-first
on cp-3 'follower=$(fuser 8083/tcp); kill $follower; tail --pid $follower -f /dev/null'
backs_up after-a-stop
enter cp-3 "$MACHINES/services.sh" restart
backs_up after-a-restart
await kubectl --server https://10.0.0.23:6443 get --raw /readyz
all_ready

pki=/etc/kubernetes/pki
api() { curl -s --cacert $pki/ca.crt --cert admin.pem "https://10.0.0.2$1:6443$2" "${@:3}"; }
for part in certificate key; do sed -n "s/.*client-$part-data: //p" $KUBECONFIG | base64 -d; done > admin.pem
start_witness
pgrep -x kube-apiserver > apiservers # of all machines
