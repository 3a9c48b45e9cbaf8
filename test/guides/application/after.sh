docker exec netsy netsyctl config show compaction_retention | grep 1h

# Each client verifies the node by whatever it dials.
echo '127.0.0.7 balancer.example.com' >> /etc/hosts
for host in 127.0.0.1 127.0.0.9 localhost balancer.example.com; do
  echo "dialling $host"
  ETCDCTL_ENDPOINTS=https://$host:2379 etcdctl get color | grep -x blue
  curl -fsS --cacert "$ETCDCTL_CACERT" --cert "$ETCDCTL_CERT" --key "$ETCDCTL_KEY" "https://$host:2379/version"
  if [[ $host != 127.* ]]; then # on Node.js 26, this client can't dial an address with TLS
    sed "s/localhost/$host/" get.mjs > other.mjs
    node other.mjs | grep -x blue
  fi
  "$PYTHON" - "$host" << 'END' | grep -x blue
import sys, etcd3
files = {"ca_cert": "ca.crt", "cert_cert": "client-app.crt", "cert_key": "client-app.key"}
client = etcd3.client(sys.argv[1], timeout=30, **{name: "app/certs/" + file for name, file in files.items()})
print(client.get("color")[0].decode())
END
done
