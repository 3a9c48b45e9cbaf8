# Checks the claims of docs/install/production.md that its output doesn't show.
trap 'echo "failed: $BASH_COMMAND"' ERR

# Each node serves the client, and rejects callers without a certificate.
for n in $NODES; do
  ETCDCTL_ENDPOINTS=https://node-$n.example.com:2379 etcdctl get color | grep -x blue
  fails curl -s --cacert prod/certs/ca.crt "https://node-$n.example.com:2379/version"
done

# Clients verify a node by whatever they dial, and the alert's metric has the CA's expiry.
ask() { curl -fsS --cacert "$ETCDCTL_CACERT" --cert "$ETCDCTL_CERT" --key "$ETCDCTL_KEY" "$@"; }
address=$(getent hosts node-2.example.com | cut -d' ' -f1)
for host in node-2 "$address"; do
  ETCDCTL_ENDPOINTS=https://$host:2379 etcdctl get color | grep -x blue
  ask "https://$host:2379/version"
done
ask --resolve "balancer.example.net:2379:$address" https://balancer.example.net:2379/version
curl -s node-1:8080/metrics | grep '^netsy_tls_listener_certificate_not_after.*clients-ca.crt'

# A key that the node can't read is an error that names the file.
ssh node-3 'chmod 600 /etc/netsy/tls/clients-ca.key; set -a; . /etc/netsy/netsy.env
  ! setpriv --reuid netsy --regid netsy --clear-groups netsy-node --validate 2>&1' | grep 'clients-ca.key: permission denied'
ssh node-3 systemctl restart netsy-node # the unit makes it readable

# Both buckets have the write, which the recovery key alone reads.
for bucket in s3://my-bucket/prod s3://my-copy/prod; do
  until netsyctl get --bucket $bucket --encryption-key recovery.key color | grep blue; do sleep 1; done
  fails env -u NETSY_ENCRYPTION_KEY netsyctl get --bucket $bucket color
done

# The rehearsal.
eval "$(grep '^netsyctl restore' "$LAB/../../../../docs/install/production.md")"
netsyctl get --bucket ./rehearsal --encryption-key recovery.key color | grep blue

curl -fs node-1.example.com:8080/keepz
cp "$LAB/../../../../deploy/monitoring/alerts.yaml" .
promtool check config prometheus.yml
