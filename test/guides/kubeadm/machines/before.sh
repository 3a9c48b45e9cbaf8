# Creates the page's machines. This shell runs on cp-1, and there is a cp-N for each N in OTHERS.
trap 'echo "failed: $BASH_COMMAND"' ERR
trap '[ $? = 0 ] || show_logs' EXIT
export work=$PWD
mkdir -p logs
. "$MACHINES/images.sh"
. "$MACHINES/cluster.sh"

# enter NAME PROGRAM ARGUMENT...; on NAME COMMANDS; everywhere COMMANDS
enter() { nsenter -t "$(cat "$work/$1.pid")" --net --uts --ipc --mount --pid -- "${@:2}"; }
on() { enter "$1" bash -ec "$2"; }
everywhere() {
  local n
  for n in 1 $OTHERS; do on "cp-$n" "$1"; done
}

# await COMMAND retries the command for up to eight minutes, which allows for a kubelet's longest back-off.
await() {
  local deadline=$((SECONDS + 480))
  until "$@" > /dev/null 2>&1; do
    ((SECONDS < deadline)) || { echo "timed out: $*"; "$@"; return; }
    sleep 1
  done
}

show_logs() {
  { tail -n 15 "$work"/logs/*.log; everywhere 'tail -n 15 /var/log/pods/*/*/*.log || :'; } | cut -c -400
}

hostname cp-1
echo $$ > cp-1.pid
PAUSE_IMAGE=$(kubeadm_image pause)
export PAUSE_IMAGE
"$MACHINES/services.sh" start
for n in $OTHERS; do
  echo "10.0.0.2$n cp-$n" >> /etc/hosts
  unshare --net --uts --ipc --mount --pid --fork --kill-child "$MACHINES/second.sh" "$n" > "logs/cp-$n.log" 2>&1 &
  until [ -s "cp-$n.pid" ]; do sleep 0.1; done
  ip link add "cp-$n" type veth peer name eth0 netns "$(cat "cp-$n.pid")"
  ip link set "cp-$n" up
  echo 1 > "/proc/sys/net/ipv4/conf/cp-$n/proxy_arp" # the others reach each other through cp-1
  ip route add "10.0.0.2$n" dev "cp-$n" src 10.0.0.21
  until [ -f "cp-$n.up" ]; do sleep 0.2; done
done
node_images

# Wraps kubeadm with two changes. join runs on each other machine, with init's output in place of "…". And one
# check is ignored: SystemVerification refuses version 1 of control groups, which this machine may have.
kubeadm() {
  local ignored=SystemVerification args=() a n
  case $1 in
    init)
      control_plane_images
      command kubeadm "$@" --ignore-preflight-errors=$ignored 2>&1 | tee "$work/logs/init.log" ;;
    join)
      for a; do
        [ "$a" != … ] || a=$(grep -m 1 -o -- "${args[-1]} [^ ]*" "$work/logs/init.log" | cut -d' ' -f2)
        args+=("$a")
      done
      for n in $OTHERS; do enter "cp-$n" kubeadm "${args[@]}" --ignore-preflight-errors=$ignored; done ;;
    upgrade)
      ignored+=,CreateJob,ControlPlaneNodesReady # these need a pod network
      if [ "$2" = node ]; then
        for n in $OTHERS; do enter "cp-$n" kubeadm "$@" --ignore-preflight-errors=$ignored; done
      else
        command kubeadm "$@" --ignore-preflight-errors=$ignored
      fi ;;
    *) command kubeadm "$@" ;;
  esac
}
