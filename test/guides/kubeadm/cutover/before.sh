# Three control planes with kubeadm's own etcd.
kubeadm init --kubernetes-version "$(kubeadm version -o short)" --node-name cp-1 --apiserver-advertise-address 10.0.0.21 \
  --control-plane-endpoint k8s.example.com:6443 --upload-certs
kubeadm join k8s.example.com:6443 --control-plane --certificate-key … --token … --discovery-token-ca-cert-hash …
export KUBECONFIG=/etc/kubernetes/admin.conf
all_ready() { await kubectl -n kube-system wait --for=condition=Ready --timeout=1s pod/{etcd,kube-apiserver}-cp-{1,2,3}; }
all_ready

# on NAME COMMANDS, as the page's blocks call it.
echo $$ > cp-1.pid
on() { nsenter -t "$(cat "$work/$1.pid")" --net --uts --ipc --mount --pid -- bash -ec "$2"; }

s3=(AWS_ENDPOINT_URL=http://10.0.0.10:7070 AWS_REGION=us-east-1 AWS_SHARED_CREDENTIALS_FILE=/etc/kubernetes/pki/etcd/bucket-credentials)
export "${s3[@]}" AWS_EC2_METADATA_DISABLED=true

pki=/etc/kubernetes/pki
api() { curl -s --cacert $pki/ca.crt --cert admin.pem "https://10.0.0.2$1:6443$2" "${@:3}"; }
for part in certificate key; do sed -n "s/.*client-$part-data: //p" $KUBECONFIG | base64 -d; done > admin.pem
start_witness
