# Helpers for the guides' hidden steps, and for a reader's implicit actions: waiting and answering prompts.
# Sourced by lab.sh. NODES has the numbers of the cluster's machines.

# on MACHINE COMMANDS runs a page's block that has on=.
on() { ssh "$@"; }

# one_at_a_time makes each later block with on= wait until its machine's node is ready and a voter, as the page says to.
one_at_a_time() {
  on() {
    ssh "$@"
    ready "${1#node-}"
    await_json ".[] | select(.node_id == \"$1\") | .voter" cluster nodes
  }
}

# await_json CONDITION COMMAND... waits until the JSON of a netsyctl command meets a condition of jq.
await_json() { until netsyctl "${@:2}" -o json 2> /dev/null | jq -e "$1" > /dev/null; do sleep 0.5; done; }

ready() { until curl -fs -o /dev/null "node-$1:8080/readyz"; do sleep 0.3; done; }
voters() { await_json ".durability.voters | length == $1" cluster show; }
primary() { netsyctl cluster show -o json | jq -r .primary.node_id; }
make_primary() { [ "$(primary)" = "$1" ] || netsyctl cluster transfer "$1"; }

# settled waits until the nodes are ready, and they and no others are the voters.
settled() {
  local n
  for n in $NODES; do ready "$n"; done
  voters "$(wc -w <<< "$NODES")"
  await_json 'all(.[]; .voter)' cluster nodes
}

# crash N... kills nodes and keeps them down. It freezes them all first, so that none can react to the loss of another.
crash() {
  local n pids=()
  for n; do pids+=("$(pgrep -x netsy-node --ns "$(cat "/run/lab/node-$n")" --nslist pid)"); done
  kill -STOP "${pids[@]}"
  for n; do ssh "node-$n" 'systemctl kill --signal=KILL netsy-node; systemctl stop netsy-node'; done
}

# lose N... also deletes their data.
lose() {
  local n
  crash "$@"
  for n; do ssh "node-$n" rm -rf /var/lib/netsy; done
}

stop_all() { local n; for n in $NODES; do ssh "node-$n" systemctl stop netsy-node; done; }
start_all() { local n; for n in $NODES; do ssh "node-$n" systemctl start --no-block netsy-node; done; }

# copied waits until the second bucket has every write so far.
copied() { await_json ".backup.revision >= $(etcdctl get any -w json | jq .header.revision)" status; }

# begin_in URL starts the stopped nodes with empty disks on a bucket that was filled, as restore.md does.
begin_in() {
  local n
  for n in $NODES; do
    ssh "node-$n" "rm -rf /var/lib/netsy; sed -i -e '/^NETSY_BUCKET=/c NETSY_BUCKET=$1' -e '/^NETSY_BACKUP_BUCKET=/s/^[^?]*/&-next/' /etc/netsy/*.env"
  done
  export NETSY_BUCKET=$1
  start_all
  settled
}

# fails COMMAND... ends the test if the command succeeds, which "!" alone doesn't.
fails() { ! "$@"; }

# netsyctl types the cluster's id if the command asks for it. EXAMPLES maps the examples in a page's commands, such as
# a time, to the values that the test needs.
declare -A EXAMPLES
netsyctl() {
  local arg args=()
  for arg; do
    [ -z "$arg" ] || arg=${EXAMPLES[$arg]:-$arg}
    args+=("$arg")
  done
  command netsyctl "${args[@]}" <<< netsy
}
