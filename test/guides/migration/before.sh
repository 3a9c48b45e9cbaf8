# Three machines with etcd, an S3 server, two kube-apiservers and a controller-manager.
trap '[ $? = 0 ] || { echo "failed: $BASH_COMMAND"; tail -n 12 cutover.log logs/*.log | cut -c -300; }' EXIT
work=$PWD
mkdir -p logs s3/my-bucket etcd-{1,2,3}
await() {
  local deadline=$((SECONDS + 240))
  until "$@" > /dev/null 2>&1; do
    ((SECONDS < deadline)) || { echo "timed out: $*"; return 1; }
    sleep 1
  done
}

export AWS_ACCESS_KEY_ID=test-key AWS_SECRET_ACCESS_KEY=test-secret AWS_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true
export AWS_ENDPOINT_URL=http://127.0.0.1:7070
versitygw --quiet --port 127.0.0.1:7070 --access test-key --secret test-secret posix "$PWD/s3" > logs/s3.log 2>&1 &

netsyctl encryption generate master.key
netsyctl cert ca --dir . --cluster-id netsy
netsyctl cert node --dir . --dns=etcd-{1,2,3} --dns=api-{1,2} --ip=10.0.0.1{1,2,3} server
netsyctl cert client --dir . me
mv client-me.crt client.crt
mv client-me.key client.key

# on NAME COMMANDS: the machines share everything but /var/lib.
on() { machine=$1 unshare --mount bash -ec "mount --bind $1 /var/lib; $2"; }

systemctl() {
  local unit=${*: -1} ip=10.0.0.1${machine#etcd-} pid
  local flags=(--listen-client-urls "https://$ip:2379" --advertise-client-urls "https://$machine:2379"
    --cert-file server.crt --key-file server.key --trusted-ca-file ca.crt --client-cert-auth)
  case "$1 $unit" in
    *netsy-follower)
      follower_unit "$1"
      return ;;
    disable*)
      pid=$(< "$machine/$unit.pid")
      kill "$pid"
      if limit=$(grep -shoP '^TimeoutStopSec=\K.*' "/run/systemd/system/$unit.service.d"/*.conf); then
        sleep "$limit"
        kill -KILL "$pid" || :
      fi
      while [ -e "/proc/$pid/exe" ]; do sleep 0.02; done
      return ;;
    "enable etcd")
      flags+=(--name "$machine" --data-dir "${etcd_dir:-/var/lib/etcd}" --listen-peer-urls "https://$ip:2380" --initial-cluster "$members"
        --initial-advertise-peer-urls "https://$machine:2380" --peer-cert-file server.crt --peer-key-file server.key --peer-trusted-ca-file ca.crt) ;;
    "enable netsy-node")
      flags+=(--node-id "$machine" --data-dir /var/lib/netsy
        --bind-client "$ip:2378" --bind-peer "$ip:2381" --bind-election "$ip:8443" --bind-health "$ip:8080") ;;
  esac
  env $(grep -sh ^NETSY_ /etc/netsy/{netsy,node}.env) "$unit" "${flags[@]}" >> "logs/$machine-$unit.log" 2>&1 &
  echo $! > "$machine/$unit.pid"
}
export -f systemctl
export members=etcd-1=https://etcd-1:2380,etcd-2=https://etcd-2:2380,etcd-3=https://etcd-3:2380
for i in 1 2 3; do on etcd-$i 'systemctl enable etcd'; done
etcd_at() { etcdctl --endpoints "https://etcd-$1:2379" --cacert ca.crt --cert client.crt --key client.key --command-timeout 1m "${@:2}"; }
await etcd_at 1 endpoint health

# is_one_cluster NAME
is_one_cluster() {
  await etcd_at 1 put "$1" here
  for i in 2 3; do etcd_at $i get "$1" | grep -x here; done
}

# Values of 8 kB that compress to a half.
for i in $(seq "$MEGABYTES"); do
  openssl rand -hex 500000 | fold -w 8000 | awk -v i="$i" 'BEGIN { print "" } { print "put /fill/" i "/" NR, $0 } END { print "\n" }' |
    etcd_at 1 txn > /dev/null
done

openssl genrsa -out service-accounts.key 2048
echo 'token,admin,admin,"system:masters"' > tokens.csv
api() { curl -s --cacert ca.crt -H 'Authorization: Bearer token' "https://api-$1:6443$2" "${@:3}"; }
for i in 1 2; do
  kube-apiserver --etcd-servers https://etcd-1:2379,https://etcd-2:2379,https://etcd-3:2379 \
    --etcd-cafile ca.crt --etcd-certfile client.crt --etcd-keyfile client.key \
    --bind-address 10.0.0.2$i --advertise-address 10.0.0.2$i --tls-cert-file server.crt --tls-private-key-file server.key \
    --token-auth-file tokens.csv --service-cluster-ip-range 10.96.0.0/16 --service-account-issuer https://kubernetes.test \
    --service-account-key-file service-accounts.key --service-account-signing-key-file service-accounts.key > logs/api-$i.log 2>&1 &
  await api $i /readyz --fail
done
export KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache
kubectl config set-cluster test --server https://api-1:6443 --certificate-authority ca.crt
kubectl config set-credentials admin --token token
kubectl config set-context test --cluster test --user admin
kubectl config use-context test

# It exits if it loses its lead, as on a slow machine. A kubelet would start it again.
while echo >> controller-starts; do
  kube-controller-manager --kubeconfig "$KUBECONFIG" --secure-port 0 --controllers "$CONTROLLERS" >> logs/controllers.log 2>&1 || sleep 1
done &
report_leads() { echo "pause has cost the controller-manager its lead $(($(wc -l < controller-starts) - 1)) times so far"; }
controllers_work before
