# kube-apiserver as k3s runs it, and its client.
openssl genrsa -out service-accounts.key 2048 2> /dev/null
echo 'token-of-admin,admin,admin,"system:masters"' > tokens.csv
kubectl() { command kubectl --server https://server-1.example.com:6443 --insecure-skip-tls-verify --token token-of-admin "$@"; }
await() {
  for _ in $(seq 600); do
    "$@" > /dev/null 2>&1 && return
    sleep 0.2
  done
  "$@"
}
ready() { ! kill -0 $apiserver || kubectl get --raw /readyz; } # or ended

# start_apiserver FLAG...: the flags name the datastore.
start_apiserver() {
  kube-apiserver "$@" --storage-backend=etcd3 --advertise-address=10.0.0.21 --cert-dir=tls-of-apiserver \
    --service-cluster-ip-range=10.43.0.0/16 --token-auth-file=tokens.csv --authorization-mode=Node,RBAC \
    --service-account-issuer=https://kubernetes.default.svc.cluster.local --service-account-key-file=service-accounts.key \
    --service-account-signing-key-file=service-accounts.key > logs/kube-apiserver.log 2>&1 &
  apiserver=$!
  await ready
}
