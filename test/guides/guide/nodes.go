package guide

import (
	_ "embed"
	"strings"
)

// Network is for Options.Before, with /run in Options.Own: shell functions that create machines and run kube-apiserver.
//
//go:embed network.sh
var Network string

// NetsyHosts are the machines of ThreeNodes, and others given as NAME=IP.
func NetsyHosts(others ...string) []Host {
	hosts := []Host{{"node-1.example.com", "10.0.0.11"}, {"node-2.example.com", "10.0.0.12"}, {"node-3.example.com", "10.0.0.13"}}
	for _, o := range others {
		name, ip, _ := strings.Cut(o, "=")
		hosts = append(hosts, Host{name, ip})
	}
	return hosts
}

// ThreeNodes is for Options.Before: three nodes on NetsyHosts, with the clients' port and the encryption of
// docs/install/production.md. Its folder is ./prod, ./certs stands in for a copy of prod/certs, and
// a directory stands in for s3://my-bucket/prod.
const ThreeNodes = ThreeStoppedNodes + "start_nodes\n"

// ThreeStoppedNodes leaves the bucket empty until the script calls start_nodes.
const ThreeStoppedNodes = `
mkdir -p objects logs /etc/netsy
netsyctl setup --bucket ./objects --out prod > /dev/null
cp prod/master.key /etc/netsy/
ln -s prod/certs certs
nodes_dir=$PWD
netsyctl() { command netsyctl "${@/#s3:\/\/my-bucket\/prod/$nodes_dir/objects}"; }
start_nodes() (
  cd "$nodes_dir"
  for i in 1 2 3; do
    ip=10.0.0.1$i
    netsy-node --bucket ./objects --encryption-key /etc/netsy/master.key --node-id node-$i --data-dir data-$i \
      --listen-client-urls https://$ip:2379 --advertise-client-urls https://node-$i.example.com:2379 \
      --trusted-ca-file certs/ca.crt --ca-key-file certs/ca.key --client-cert-auth \
      --bind-client $ip:2378 --bind-peer $ip:2381 --bind-election $ip:8443 --bind-health $ip:8080 > logs/node-$i.log 2>&1 &
    echo $! > logs/node-$i.pid
  done
  for i in 1 2 3; do
    until curl -fs -o /dev/null http://node-$i.example.com:8080/readyz; do sleep 0.2; done
  done
)
`
