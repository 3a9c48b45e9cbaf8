# These need await, kubectl, and "api N PATH ARGUMENT...", which is curl for the Nth kube-apiserver.
witnessed=/api/v1/namespaces/witness/configmaps

# start_witness writes through the first kube-apiserver, and watches through the second, without ever reconnecting.
start_witness() {
  kubectl create namespace witness
  api 2 "$witnessed?watch=1&timeoutSeconds=3600" --no-buffer > watched &
  watcher=$!
  for ((n = 1; ; n++)); do
    # After an unknown outcome, the conflict is the acknowledgement.
    until [[ $(api 1 $witnessed -m 5 -o /dev/null -w '%{http_code}' --json "{\"metadata\": {\"name\": \"w-$n\"}}" || :) =~ 201|409 ]]; do sleep 0.1; done
    echo "w-$n $EPOCHREALTIME" >> acknowledged
    sleep 0.1
  done &
  writer=$! judged=1
  await grep -q '"w-3"' watched
}

# controllers_work NAME: a new Deployment gets its ReplicaSet.
controllers_work() {
  await sh -c "kubectl create deployment $1 --image none --replicas 0 || kubectl get deployment $1"
  await sh -c "kubectl get replicasets -l app=$1 -o name | grep ."
}

# judge_switch NAME: the watch and the store have exactly the acknowledged writes. It prints the longest pause since the last call.
judge_switch() {
  controllers_work "$1"
  local last=$(($(wc -l < acknowledged) + 3))
  await grep -q "\"w-$((last + 1))\"" watched
  sed "/\"w-$last\"/q" watched | jq -r '.type + " " + .object.metadata.name' | grep -v kube-root-ca | diff - <(seq -f 'ADDED w-%g' $last)
  api 1 $witnessed | jq -r '.items[].metadata.name' | grep ^w- | sort -V | sed -n "1,${last}p" | diff - <(seq -f w-%g $last)
  awk -v from=$judged -v name="$1" 'NR > from && $2 - t > most { most = $2 - t } { t = $2 } END { printf "pause %s: %.1f s\n", name, most }' acknowledged
  judged=$last
}

# netsyctl confirms as the operator would, and keeps its output.
netsyctl() { command netsyctl "$@" <<< netsy | tee "$work/netsyctl.out"; }

# await_copy follows the block that starts a cutover in the background.
await_copy() {
  cutover=$!
  until grep -qs 'Now stop every member' cutover.log; do
    kill -0 $cutover || { cat cutover.log; return 1; }
    sleep 0.05
  done
}

# restore_as_printed NAME... runs the commands of the last export, each on its machine.
restore_as_printed() {
  local name restores=()
  for name; do
    on "$name" "cd $work; $(grep -A 1 "^On $name:" "$work/netsyctl.out" | tail -n 1)" &
    restores+=($!)
  done
  for name in "${restores[@]}"; do wait "$name"; done
}
