# Functions for the release in the namespace $ns. Its files are in the current directory.
page=$SOURCE/docs/install/helm.md
k() { kubectl -n "$ns" "$@"; }

# documented TEXT [ARGUMENT...] runs the page's first command that contains the text.
documented() {
  local command
  command=$(sed -e :join -e '/\\$/ {N; s/\\\n//; b join}' "$page" | sed -n 's/^ *\$ //p' | grep -F "$1" |
    sed -n "s/\([ .]\)storage/\1$ns/g; s/ID=…/ID=test-key/; s/KEY=…/KEY=test-secret/; $test_bucket; 1p")
  eval "$command" '"${@:2}"' > /dev/null
}

# write_values WITH_ELECTOR adds to the page's values. A snapshot is due within a minute.
write_values() {
  sed -n '/^   bucket: /,/```/ {/```/d; s/^   //p}' "$page" | sed "$test_bucket" > my-values.yaml
  cat >> my-values.yaml << END
nodes: {withElector: $1}
compactor: {schedule: "* * * * *"}
cluster: {snapshot: {threshold_age_minutes: 1}}
END
}

# add_volumes NODE... stands in for a StorageClass: it gives each node's next claim an empty directory on one machine.
add_volumes() {
  local i
  for i; do
    kubectl delete persistentvolume "$ns-$i" --ignore-not-found
    on "cp-$((i + 1))" "rm -rf /var/lib/volumes/$ns; mkdir -p /var/lib/volumes/$ns"
    kubectl create -f - << END
apiVersion: v1
kind: PersistentVolume
metadata: {name: $ns-$i}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 10Gi}
  claimRef: {namespace: $ns, name: data-prod-netsy-$i}
  local: {path: /var/lib/volumes/$ns}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [cp-$((i + 1))]}]}]}}
END
  done
}

service_address() { k get service prod-netsy -o jsonpath='{.spec.clusterIP}'; }

# connect_with FLAG... tells the writer how to reach the Service.
connect_with() {
  echo "$*" > connection.new
  mv connection.new connection
}

client() { etcdctl $(< connection) --write-out json "$@"; }

# keep_writing puts each key once, and notes those that were acknowledged, with their revisions.
keep_writing() {
  local n=0
  while sleep 0.5; do
    n=$((n + 1))
    if [[ $(client put "w-$n" "v-$n" 2> /dev/null || :) =~ \"revision\":([0-9]+) ]]; then
      echo "w-$n v-$n ${BASH_REMATCH[1]}" >> acknowledged
    fi
  done
}

has_written() { (($(wc -l < acknowledged) >= $1)); }
read_all() { client get --prefix w- | jq -r '.kvs[] | "\(.key | @base64d) \(.value | @base64d) \(.mod_revision)"' > stored; }
has_pods() { [ "$(k get pods -l app.kubernetes.io/component=node -o name | wc -l)" = "$1" ]; }
is_healthy() { k exec "prod-netsy-${1-0}" -- netsyctl status | grep ^healthy || ! sleep 5; }
all_run() { [ "$(k get pods prod-netsy-{0,1,2} -o jsonpath='{..containers[0].image}' | grep -o "$1" | wc -l)" = 3 ]; }
uid() { k get pod "$1" --ignore-not-found -o jsonpath='{.metadata.uid}'; }
is_replaced() { [ "$(uid "$1")" != "$2" ]; }

# check NODES STEP waits as the page says. Writes must go on, and none may be lost.
check() {
  await documented 'rollout status' --timeout=30s
  await has_pods "$1"
  await is_healthy
  await has_written $(($(wc -l < acknowledged) + 3))
  cp acknowledged wanted
  await read_all
  if grep -vxFf stored wanted; then
    echo "$ns: $2 has lost these writes"
    return 1
  fi
  sort --check --unique --numeric-sort --key 3 wanted
  echo "$ns: $2 has kept all $(wc -l < wanted) writes"
}

# evict POD respects the disruption budget, as a drain does.
evict() {
  local before
  before=$(uid "$1")
  echo "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}" > eviction.json
  await k create --raw "/api/v1/namespaces/$ns/pods/$1/eviction" -f eviction.json
  await is_replaced "$1" "$before"
}

has_compacted() { k logs -l app.kubernetes.io/component=compactor --tail=-1 | grep snapshot_written; }
is_empty() { [ -z "$(k get pods -o name)" ]; }
