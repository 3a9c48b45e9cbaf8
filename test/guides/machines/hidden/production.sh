# Checks the claims of docs/guides/production.md that its output doesn't show.
trap 'echo "failed: $BASH_COMMAND"' ERR

# Each node serves the client, and rejects callers without a certificate.
for n in $NODES; do
  ETCDCTL_ENDPOINTS=https://node-$n.example.com:2379 etcdctl get color | grep -x blue
  fails curl -s --cacert certs/ca.crt "https://node-$n.example.com:2379/version"
done

# A renewed certificate is served without a restart, and the alert's metric follows it.
expiry() { curl -s node-1:8080/metrics | grep ^netsy_tls_listener_certificate_not_after; }
before=$(expiry)
netsyctl cert node --force --validity 400d --dns '*.example.com' server
scp certs/server.crt certs/server.key node-1:/etc/netsy/tls/
while [ "$(expiry)" = "$before" ]; do etcdctl endpoint health; done

# Both buckets have the write, which the recovery key alone reads.
for bucket in s3://my-bucket/prod s3://my-copy/prod; do
  until netsyctl get --bucket $bucket --encryption-key recovery.key color | grep blue; do sleep 1; done
  fails env -u NETSY_ENCRYPTION_KEY netsyctl get --bucket $bucket color
done

# The rehearsal.
eval "$(grep '^netsyctl restore' "$LAB/../../../../docs/guides/production.md")"
netsyctl get --bucket ./rehearsal --encryption-key recovery.key color | grep blue

curl -fs node-1.example.com:8080/keepz
cp "$LAB/../../../../deploy/monitoring/alerts.yaml" .
promtool check config prometheus.yml
