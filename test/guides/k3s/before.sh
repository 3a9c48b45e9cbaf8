# Stand-ins for the package and systemd, which test/guides/machines and test/deploy run.
mkdir -p /etc/netsy
apt-get() { :; }
start_netsy() {
  env $(sed 's|s3://my-bucket/prod|./objects|' /etc/netsy/node.env) netsy-node --data-dir "data-$(uname -n)" "$@" > "logs/netsy-$(uname -n).log" 2>&1 &
  await curl -f 127.0.0.1:8080/readyz
}
systemctl() { start_netsy; }
netsyctl() { command netsyctl "${@/#s3:\/\/my-bucket\/prod/./objects}"; }
export -f apt-get start_netsy systemctl

machine server-1 10.0.0.1
machine server-2 10.0.0.2
