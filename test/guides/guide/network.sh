# Machines that have a network and a host name of their own, but share all files. The shell is at 10.0.0.100.
# A directory stands in for the bucket.
trap 'echo "failed: $BASH_COMMAND"; tail -n 12 logs/*.log | cut -c -300' ERR
mkdir -p logs objects /run/netns
ip link add lan address 02:00:00:00:00:01 up type bridge # by default its address changes with its ports
ip addr add 10.0.0.100/24 dev lan

# machine NAME ADDRESS
machine() {
  ip netns add "$1"
  ip link add "$1" master lan up type veth peer name eth0 netns "$1"
  on "$1" "ip link set lo up; ip addr add $2/24 dev eth0; ip link set eth0 up; ip route add default via 10.0.0.100"
}

# on NAME COMMANDS
on() { nsenter --net="/run/netns/$1" unshare --uts bash -ec "hostname $1; $2"; }

# power_off NAME: the machine's connections hang, instead of being closed.
power_off() {
  ip link set "$1" down
  ip netns pids "$1" | xargs -r kill -KILL
}

await() {
  local deadline=$((SECONDS + 240))
  until "$@" > /dev/null 2>&1; do
    ((SECONDS < deadline)) || { echo "timed out: $*"; "$@"; return; }
    sleep 1
  done
}

has_voters() { jq -e ".durability.voters | length == $1" objects/cluster.json; }

openssl genrsa -out service-accounts.key 2048 2> /dev/null
echo 'token-of-admin,admin,admin,"system:masters"' > tokens.csv

# start_apiserver FLAG... starts this machine's kube-apiserver. The flags name the datastore.
start_apiserver() {
  kube-apiserver "$@" --storage-backend=etcd3 --advertise-address=10.0.0.100 --cert-dir="tls-$(uname -n)" \
    --service-cluster-ip-range=10.43.0.0/16 --token-auth-file=tokens.csv --authorization-mode=Node,RBAC \
    --service-account-issuer=https://kubernetes.default.svc.cluster.local --service-account-key-file=service-accounts.key \
    --service-account-signing-key-file=service-accounts.key > "logs/kube-apiserver-$(uname -n).log" 2>&1 &
  apiserver=$!
  await api /readyz
}

# api PATH [FLAG...] sends one request to it. kubectl would retry.
api() { curl -fsSk -m 8 -H 'Authorization: Bearer token-of-admin' -H 'Content-Type: application/json' "https://127.0.0.1:6443$1" "${@:2}"; }
kubectl() { command kubectl --server https://127.0.0.1:6443 --insecure-skip-tls-verify --token token-of-admin "$@"; }

export -f await start_apiserver api kubectl
