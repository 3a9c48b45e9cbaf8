# Starts Kubernetes on the store of $RUN, and runs the tests of each file in $PARTS, with reports in $REPORTS.
bucket=s3://my-bucket/prod

start_node() {
  local ip=10.0.0.1$1
  netsy-node --bucket $bucket --with-elector=false --with-compactor=false --node-id "node-$1" --data-dir "data-$1" \
    --listen-client-urls "https://$ip:2379" --advertise-client-urls "https://node-$1.example.com:2379" \
    --cert-file certs/server.crt --key-file certs/server.key --trusted-ca-file certs/ca.crt --client-cert-auth \
    --bind-client "$ip:2378" --bind-peer "$ip:2381" --bind-health "$ip:8080" >> "$REPORTS/node-$1.log" 2>&1 &
  echo $! > "node-$1.pid"
}

start_on_netsy() {
  start_s3
  netsyctl init --allow-unencrypted --bucket $bucket > /dev/null
  netsyctl cert ca --cluster-id netsy > /dev/null
  netsyctl cert node --dns '*.example.com' server > /dev/null
  netsyctl cert client kube-apiserver > /dev/null
  cp certs/{ca.crt,client-kube-apiserver.*} /etc/kubernetes/pki/etcd
  for i in 1 2; do
    netsy-elector --bucket $bucket --node-id elector-$i --bind-election 10.0.0.1$i:8443 --bind-health 10.0.0.1$i:8081 \
      >> "$REPORTS/elector-$i.log" 2>&1 &
  done
  for i in 1 2 3; do start_node $i; done
  for i in 1 2 3; do await curl -f http://10.0.0.1$i:8080/readyz; done
  netsy-compactor --bucket $bucket --bind-health 10.0.0.13:8082 >> "$REPORTS/compactor.log" 2>&1 &
  start_kubernetes 'etcd:
  external:
    endpoints: ["https://node-1.example.com:2379", "https://node-2.example.com:2379", "https://node-3.example.com:2379"]
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    certFile: /etc/kubernetes/pki/etcd/client-kube-apiserver.crt
    keyFile: /etc/kubernetes/pki/etcd/client-kube-apiserver.key'
}

# keep_killing takes the Primary and a replica in turn.
keep_killing() {
  local round primary victim
  for ((round = 0; ; round++)); do
    primary=$(netsyctl cluster show --bucket $bucket | sed -n 's,^primary *node-\([123]\)/.*,\1,p')
    victim=$(((${primary:-1} - 1 + round % 2) % 3 + 1))
    kill -KILL "$(< node-$victim.pid)"
    echo "$(date +%T) killed node-$victim; the Primary was node-$primary" >> "$REPORTS/kills.log"
    sleep 5
    rm -r data-$victim
    start_node $victim
    sleep 115
  done
}

if [ "$RUN" = etcd ]; then start_kubernetes; else start_on_netsy; fi
if [ "$RUN" = kills ]; then
  keep_killing &
  killer=$!
fi

cp "$(type -P e2e.test)" . # ginkgo runs it, and writes, in its directory
for part in "$PARTS"/*; do
  ((EPOCHSECONDS < DEADLINE)) || break
  report=$(date -u +%Y%m%dT%H%M%S)
  echo "running $(wc -l < "$part") tests: $REPORTS/$report.log"
  nice ginkgo --procs "$PROCS" --no-color --silence-skips --timeout 2h \
    --focus "^Kubernetes e2e suite ($(paste -sd '|' "$part"))\$" --output-dir . --json-report report.json \
    ./e2e.test -- --kubeconfig "$KUBECONFIG" \
    > "$REPORTS/$report.log" 2>&1 || :
  [ "$RUN" != kills ] || kill -0 "$killer"
  [ "$RUN" != netsy ] || for i in 1 2 3; do kill -0 "$(< node-$i.pid)"; done # the others would hide a crash
  grep -E '^(SUCCESS|FAIL)!' "$REPORTS/$report.log" # without this line, the report is empty
  mv report.json "$REPORTS/$report.partial"
  mv "$REPORTS/$report".{partial,json}
done
kubectl -n kube-system get pods # shows any restarts of the controllers
