# Stand-ins for the package and systemd, which test/guides/machines and test/deploy run.
mkdir -p /etc/netsy/tls
apt-get() { :; }
start_netsy() {
  env $(grep ^NETSY_ /etc/netsy/netsy.env) netsy-node --data-dir "data-$(uname -n)" "$@" > "logs/netsy-$(uname -n).log" 2>&1 &
  await curl -f 127.0.0.1:8080/readyz
}
systemctl() { start_netsy; }
netsyctl() { command netsyctl "${@/#s3:\/\/my-bucket\/prod/./objects}"; }
export -f apt-get start_netsy systemctl


# is_closed MACHINE: a local process without k3s' certificate gets nothing, nor does a reader of the bucket without the key.
is_closed() {
  on "$1" '
    ask() { curl -fsS -m 5 --cacert prod/certs/ca.crt "$@" -d "{\"key\": \"AA==\"}"; }
    ask https://127.0.0.1:2379/v3/kv/range --cert prod/certs/client-k3s.crt --key prod/certs/client-k3s.key
    if ask https://127.0.0.1:2379/v3/kv/range || ask http://127.0.0.1:2379/v3/kv/range; then exit 1; fi'
  command netsyctl du --bucket ./objects --encryption-key prod/master.key
  ln -s objects stolen # under its own name, netsyctl would find the units' key
  { env -u NETSY_ENCRYPTION_KEY netsyctl du --bucket ./stolen 2>&1 || :; } | grep 'master key'
}
machine server-1 10.0.0.1
machine server-2 10.0.0.2
