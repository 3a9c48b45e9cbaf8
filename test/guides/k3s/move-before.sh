# A stand-in for k3s: kube-apiserver on kine and SQLite, or on the datastore of k3s' configuration.
eval "$TWO_SERVERS"
mkdir -p /var/lib/rancher/k3s/server/db
systemctl() {
  case "$*" in
    'stop k3s') for pid in $apiserver $kine; do kill $pid; wait $pid || true; done ;;
    'start k3s')
      echo 'token: secret' >> /etc/rancher/k3s/config.yaml
      k3s-datastore /etc/rancher/k3s/config.yaml > flags 2> said
      grep -x 'bootstrap data is there already' said
      start_apiserver $(cat flags)
      ;;
    *) start_netsy --advertise-peer 10.0.0.100:2381 ;;
  esac
}

kine --endpoint sqlite:///var/lib/rancher/k3s/server/db/state.db --listen-address 127.0.0.1:2379 --metrics-bind-address 0 > logs/kine.log 2>&1 &
kine=$!
start_apiserver --etcd-servers=http://127.0.0.1:2379
k3s-datastore <(echo '{token: secret, datastore-endpoint: "http://127.0.0.1:2379"}')
kubectl create secret generic moved --from-literal=a=1
kubectl get secret moved -o yaml > moved.yaml
