export NETSY_ENCRYPTION_KEY=$PWD/prod/master.key
netsyctl cert client --force --dir prod/certs kube-apiserver > issued
printed_flags() { sed -n "s/^$1  *//p" issued; }
step() { echo "$SECONDS s: $*"; }

echo '10.0.0.50 netsy.example.com' > records
echo 'nameserver 10.0.0.100' > resolv.conf
cp --remove-destination resolv.conf /etc/
dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/example.com/ --addn-hosts="$PWD/records" > logs/dns.log 2>&1 &
dns=$!

# add N starts a machine with a new name, a new address and an empty disk.
add() {
  machine "vm-$1" "10.0.0.$1"
  on "vm-$1" "netsy-node --bucket ./objects --data-dir data-$1 --listen-client-urls https://127.0.0.1:2379,https://10.0.0.$1:2379 \
    --trusted-ca-file prod/machine/tls/clients-ca.crt --ca-key-file prod/machine/tls/clients-ca.key --client-cert-auth > logs/vm-$1.log 2>&1 &
    echo \$! > vm-$1.pid"
  await curl -f "10.0.0.$1:8080/readyz"
  echo "10.0.0.$1 nodes.example.com vm-$1.example.com" >> records
  kill -HUP $dns
}
stop() {
  kill "$(< "vm-$1.pid")"
  await test ! -e "/proc/$(< "vm-$1.pid")/exe"
}
remove() {
  power_off "vm-$1"
  rm -r "data-$1"
  sed -i "/ vm-$1\./d" records
  kill -HUP $dns
}

# writes MACHINE needs nine writes in a row to succeed, so that a client that uses one bad node in three fails.
configmaps=/api/v1/namespaces/default/configmaps
writes() {
  for _ in {1..9}; do
    on "$1" "api $configmaps -d '{\"metadata\": {\"generateName\": \"w-\"}}'" >> acknowledged || return
  done
}
all_write() { for client; do await writes "$client"; step "$client writes"; done; }

for n in 1 2 3; do add $n; done
await has_voters 3
machine haproxy 10.0.0.50
on haproxy 'haproxy -f /etc/haproxy/haproxy.cfg > logs/haproxy.log 2>&1 &'
await env $(printed_flags etcdctl) etcdctl --endpoints=https://netsy.example.com:2379 put color blue

machine dns 10.0.0.51
machine balancer 10.0.0.52
on vm-3 "start_apiserver $(< local.flags) $(printed_flags kube-apiserver)"
for client in dns balancer; do on $client "start_apiserver $(< $client.flags) $(printed_flags kube-apiserver)"; done
all_write vm-3 balancer dns

step 'nobody gets in without a certificate, or reads the bucket without the key'
on vm-3 "$(printed_flags etcdctl) etcdctl --endpoints=https://127.0.0.1:2379 get color"
if on vm-3 'etcdctl --endpoints=https://127.0.0.1:2379 --cacert prod/certs/ca.crt get color'; then false; fi
{ env -u NETSY_ENCRYPTION_KEY netsyctl du --bucket ./objects 2>&1 || :; } | grep 'master key'

step 'vm-1 loses power'
remove 1
all_write vm-3 balancer dns
await has_voters 2
add 4
await has_voters 3

step 'vm-2 and vm-3 are replaced in turn'
for n in 2 3; do
  add $((n + 3))
  await has_voters 4
  stop $n
  remove $n
  all_write balancer dns
done
on vm-6 "start_apiserver $(< local.flags) $(printed_flags kube-apiserver)"
all_write vm-6
kill -KILL "$(pgrep -x kube-apiserver --ns "$(< vm-6.pid)" --nslist net)"

step 'the watch caches, which only watches update, have every acknowledged write'
is_cached() {
  on "$1" "api '$configmaps?resourceVersion=0'" | jq -e --slurpfile want acknowledged '[$want[].metadata.uid] - [.items[].metadata.uid] == []'
}
for client in dns balancer; do await is_cached $client; done
power_off dns

machine list 10.0.0.53
on list "start_apiserver --etcd-servers=$(echo https://vm-{4,5,6}.example.com:2379 | tr ' ' ,) $(printed_flags kube-apiserver)"
netsyctl --bucket ./objects cluster show -o json | jq -e '.primary.node_id == "vm-4"' || netsyctl --bucket ./objects cluster transfer vm-4
connected() { [ -n "$(on vm-5 "ss -Ht state established sport 2379 dst $1")" ]; }
disconnected() { ! connected "$1"; }
connected 10.0.0.50

step 'vm-5 loses its peers, but not its clients'
on vm-5 'ip route add blackhole 10.0.0.4; ip route add blackhole 10.0.0.6'
all_write balancer list
await disconnected 10.0.0.50
connected 10.0.0.53
